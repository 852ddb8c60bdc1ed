//! Tests of the simulated processes of `kraftig-host`.

use std::future::pending;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, Mutex};
use std::thread::Builder;
use std::time::Duration;

use kraftig_host::clock::{self, Instant};
use kraftig_host::hash::HashSet;
use kraftig_host::process::{self, Local};
use kraftig_host::random;
use kraftig_host::simulated::{Process, block};
use kraftig_host::task::{spawn, spawn_blocking};
use kraftig_host::thread::{self, Latch, channel};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::network::simulate;

const SECOND: Duration = Duration::from_secs(1);

#[test]
fn random_numbers_and_the_order_of_hash_tables_follow_from_the_seed() {
    let draw = |seed| {
        Process::new("a", seed).enter(|| {
            let set: HashSet<u32> = (0..100).collect();
            (random::u64().unwrap(), Vec::from_iter(set))
        })
    };
    assert_eq!(draw(1), draw(1));
    assert!(draw(1).0 != draw(2).0 && draw(1).1 != draw(2).1);
}

#[test]
fn each_process_has_its_own_wall_clock_and_statics() {
    static COUNT: Local<AtomicU32> = Local::new(AtomicU32::default);
    let read = || (clock::unix_ms(), COUNT.get().fetch_add(1, Relaxed));
    let (a, b) = (Process::new("a", 1), Process::new("b", 1));
    b.set_clock_offset_ms(-5);
    let (now, _) = a.enter(read);
    assert_eq!((a.enter(read), b.enter(read)), ((now, 1), (now - 5, 0)));
}

#[tokio::test(start_paused = true)]
async fn a_pause_stops_all_tasks() {
    let process = Process::new("a", 1);
    let task = process.enter(|| spawn(async { spawn(sleep(2 * SECOND)).await.unwrap() }));
    sleep(SECOND).await;
    process.pause();
    sleep(10 * SECOND).await;
    assert!(!task.is_finished());
    process.resume();
    task.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_kill_drops_all_tasks_inside_the_process() {
    struct Witness(Arc<Mutex<Vec<bool>>>);
    impl Drop for Witness {
        fn drop(&mut self) {
            self.0.lock().unwrap().push(process::is_killed());
        }
    }
    let (process, seen) = (Process::new("a", 1), Arc::default());
    let wait = |witness: Witness| async move {
        let _witness = witness;
        pending::<()>().await;
    };
    let (of_task, of_thread) = (Witness(Arc::clone(&seen)), Witness(Arc::clone(&seen)));
    let ended = process.run(async {
        spawn(wait(of_task));
        let _thread = thread::spawn(Builder::new(), wait(of_thread)).unwrap();
        sleep(SECOND).await;
        process.pause();
        process.kill();
        "the rest of this poll has no result"
    });
    assert_eq!(ended.await, None);
    sleep(SECOND).await;
    assert_eq!(*seen.lock().unwrap(), [true, true]);
}

#[tokio::test(start_paused = true)]
async fn blocking_work_is_delayed_and_cannot_be_aborted() {
    let (process, start) = (Process::new("a", 1), Instant::now());
    process.set_blocking_delay(1000 * SECOND);
    let (done, is_done) = oneshot::channel();
    process.enter(|| spawn_blocking(|| done.send(()))).abort();
    is_done.await.unwrap();
    assert!(start.elapsed() > Duration::ZERO);
    let panicked = process.enter(|| spawn_blocking(|| panic!("on purpose"))).await;
    assert!(panicked.unwrap_err().is_panic());
}

#[test]
fn a_blocking_call_delays_its_task_and_those_that_it_wakes_afterwards() {
    simulate(async {
        let (process, start) = (Process::new("a", 1), Instant::now());
        let seconds = move || clock::elapsed(start).as_secs_f64().round() as u64;
        let waiter = || {
            let (wake, woken) = oneshot::channel::<()>();
            (wake, process.enter(|| spawn(async move { woken.await.map(|()| seconds()) })))
        };
        let ((wake_before, before), (wake_after, after)) = (waiter(), waiter());
        let own = process.run(async {
            sleep(SECOND).await;
            wake_before.send(()).unwrap();
            block(5 * SECOND);
            wake_after.send(()).unwrap();
            let at_return = seconds();
            tokio::task::yield_now().await;
            (at_return, seconds())
        });
        assert_eq!(own.await, Some((6, 6)));
        assert_eq!((before.await.unwrap(), after.await.unwrap()), (Ok(1), Ok(6)));
    });
}

/// Runs a thread that uses each kind of wait.
async fn converse_with_a_thread() {
    let (commands, mut queue) = channel::to_thread(1);
    let (events, mut received) = channel::to_task(1);
    let ends = Arc::new(Latch::default());
    let waits = ends.clone();
    let body = async move {
        events.send(queue.recv(Some(Duration::ZERO)).await).unwrap();
        events.send(queue.recv(None).await).unwrap();
        events.send(queue.recv(None).await).unwrap();
        assert!(waits.wait(1000 * SECOND).await);
        events.send(Ok(2)).unwrap();
    };
    let thread = thread::spawn(Builder::new(), body).unwrap();
    assert_eq!(received.recv().await, Some(Err(RecvTimeoutError::Timeout)));
    commands.send(1).unwrap();
    assert_eq!(received.recv().await, Some(Ok(1)));
    drop(commands);
    assert_eq!(received.recv().await, Some(Err(RecvTimeoutError::Disconnected)));
    assert!(!thread.is_finished());
    ends.set();
    thread.join();
    assert_eq!(received.try_recv(), Ok(Ok(2)));
}

#[tokio::test]
async fn a_thread_behaves_alike_on_a_real_and_on_a_simulated_machine() {
    converse_with_a_thread().await;
    Process::new("a", 1).run(converse_with_a_thread()).await.unwrap();
}

#[tokio::test]
#[should_panic = "a task belongs to no process"]
async fn code_outside_of_processes_does_not_get_the_real_machine() {
    kraftig_host::simulated::set_now(SECOND);
    spawn(async {});
}
