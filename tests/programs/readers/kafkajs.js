// Reads topics with kafkajs. tests/clients/aged/programs.py describes its input and output.
const { createHash, randomUUID } = require('node:crypto')
const { createInterface } = require('node:readline')
const { Kafka } = require('kafkajs')

// Number of consecutive fetches without progress after which the consumer counts as stuck.
const MAX_IDLE_FETCHES = 500

async function read(bootstrap, topic, isolation, end) {
  const consumer = new Kafka({ brokers: [bootstrap] }).consumer({ groupId: randomUUID(), readUncommitted: isolation === 'read_uncommitted' })
  let isFinished = false
  let idleFetches = 0
  const lastLine = await new Promise(resolve => {
    const finish = line => {
      isFinished = true
      resolve(line)
    }
    consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || finish(`failed ${payload.error}`))
    consumer.on(consumer.events.END_BATCH_PROCESS, () => (idleFetches = 0))
    consumer.on(consumer.events.FETCH, () => ++idleFetches < MAX_IDLE_FETCHES || finish(`failed no progress in ${idleFetches} fetches`))
    const eachMessage = async ({ message: { offset, key, value } }) => {
      if (isFinished) return
      console.log(`record ${offset} ${key?.toString('hex') ?? '-'} ${value ? createHash('md5').update(value).digest('hex') : '-'}`)
      if (Number(offset) + 1 >= end) finish('done')
    }
    consumer
      .connect()
      .then(() => consumer.subscribe({ topic, fromBeginning: true }))
      .then(() => consumer.run({ eachMessage }))
      .catch(error => finish(`failed ${error}`))
  })
  console.log(lastLine)
  // Not awaited, because it lasts until the pending fetch has timed out.
  consumer.disconnect().catch(console.error)
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    const [bootstrap, topic, isolation, end] = line.split(' ')
    await read(bootstrap, topic, isolation, Number(end))
  }
}

main()
