// Displays keys, values and headers as text, JSON, numbers or hex.

import { asFloat, asInteger, readings, view } from "./numbers.js";

/** @typedef {{size: number, base64: string}} Field Its size, and its first bytes. */
/** @typedef {string} Format `auto`, `text`, `json`, `hex`, `integer`, `float` or `schema`. */

/** Deeper JSON is not indented further. The indentation of `[[[[...` would grow quadratically. */
const MAX_INDENT = 20;
const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
const CONTROL = /[^\P{Cc}\t\n\r]/u;
/** An escaped backslash, or the escapes of characters beyond ASCII. */
const ESCAPES = /\\\\|(?:\\u(?!00[0-9])[0-9a-f]{4})+/gi;
const HEX_LINE_BYTES = 16;
/** The bytes of a block of 1,024 lines. The browser lays out only the blocks that are visible. */
const HEX_BLOCK_BYTES = 1024 * HEX_LINE_BYTES;
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));
/** Confluent's serializers start with a zero byte, and the id of the schema as an Integer. */
const FRAME_BYTES = 5;
/** A registry counts its ids up. Bytes with a larger one are probably something else. */
const MAX_LIKELY_SCHEMA_ID = (1 << 24) - 1;

/** @param {Field} field */
export function decode({ base64 }) {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < bytes.length; index++) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/**
 * Decodes UTF-8. Invalid bytes become U+FFFD, but not a last character that was cut.
 * @param {Uint8Array} bytes
 * @param {boolean} isCut
 */
function toText(bytes, isCut) {
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes, { stream: isCut });
}

/** @param {string} text */
function isBinary(text) {
  return text.includes("\ufffd") || CONTROL.test(text);
}

/** @param {string} text */
function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/**
 * Replaces `\u00fc` in JSON by its letter. The result has the same value.
 * @param {string} json
 */
function unescaped(json) {
  return json.replace(ESCAPES, (escapes) => {
    const text = JSON.parse(`"${escapes.toLowerCase()}"`);
    return text === "\\" || /\p{Surrogate}/u.test(text) ? escapes : text;
  });
}

/**
 * Returns whether a few bytes are a message of Protobuf, with its fields in their order.
 * @param {Uint8Array} bytes
 */
function fitsProtobuf(bytes) {
  let [at, field] = [0, 1];
  while (at < bytes.length && bytes[at] >> 3 >= field && bytes[at] < 0x80) {
    const type = bytes[at] & 7;
    field = bytes[at++] >> 3;
    const varint = bytes.subarray(at).findIndex((byte) => byte < 0x80) + 1 || NaN;
    at += { 0: varint, 2: 1 + bytes[at], 5: 4 }[type] ?? NaN;
  }
  return at === bytes.length;
}

/** @param {Uint8Array} bytes */
function toHex(bytes) {
  return Array.from(bytes, (byte) => HEX[byte]).join(" ");
}

/**
 * Returns blocks of lines with the position, the bytes and their ASCII characters.
 * @param {Uint8Array} bytes
 */
function hexDump(bytes) {
  const blocks = [];
  const lines = [];
  for (let start = 0; start < bytes.length; start += HEX_LINE_BYTES) {
    const end = Math.min(start + HEX_LINE_BYTES, bytes.length);
    let [hex, ascii] = ["", ""];
    for (const byte of bytes.subarray(start, end)) {
      hex += `${HEX[byte]} `;
      ascii += byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".";
    }
    const position = start.toString(16).padStart(8, "0");
    lines.push(`${position}  ${hex.padEnd(3 * HEX_LINE_BYTES)} ${ascii}\n`);
    if (end % HEX_BLOCK_BYTES === 0 || end === bytes.length) blocks.push(lines.splice(0).join(""));
  }
  return blocks;
}

/**
 * Indents valid JSON, until the result is longer than `maxLength`. `JSON.stringify` would round
 * large numbers and drop repeated keys.
 * @param {string} json
 * @param {number} maxLength
 */
function indent(json, maxLength) {
  let [text, depth] = ["", 0];
  const newLine = () => `\n${"  ".repeat(Math.min(depth, MAX_INDENT))}`;
  for (const [token] of json.matchAll(JSON_TOKEN)) {
    if (token === "}" || token === "]") {
      depth -= 1;
      text += newLine();
    }
    text += token === ":" ? ": " : token;
    if (token === "{" || token === "[") depth += 1;
    if (token === "{" || token === "[" || token === ",") text += newLine();
    if (text.length > maxLength) break;
  }
  return text;
}

/**
 * Returns the id of the schema and the bytes behind it, if the bytes fit Confluent's framing.
 * @param {Uint8Array} bytes
 * @param {boolean} isCut
 * @param {Format} format
 */
function unframe(bytes, isCut, format) {
  if (bytes.length < FRAME_BYTES || bytes[0] !== 0) return null;
  const [id, payload] = [view(bytes).getInt32(1), bytes.subarray(FRAME_BYTES)];
  const text = toText(payload, isCut);
  // A lone digit is JSON too, but may be chance: Avro writes 25 as the byte of "2".
  const hasJson = /^\s*[{["]/.test(text) && (isCut ? !isBinary(text) : isJson(text));
  const isGuess = format !== "schema" && !hasJson;
  if (id < 1 || (isGuess && id > MAX_LIKELY_SCHEMA_ID)) return null;
  return { id, payload, hasJson, isGuess };
}

/**
 * Decides how a field is read: as a number, behind the id of a schema, or as it is. Bytes that do
 * not fit the format are read as they are.
 * @param {Uint8Array} bytes
 * @param {boolean} isCut
 * @param {Format} format
 */
function interpret(bytes, isCut, format) {
  if (format === "text" || format === "hex") return {};
  if (format === "integer") return { number: asInteger(bytes) };
  if (format === "float") return { number: asFloat(bytes) };
  const number = format === "auto" && readings(bytes).at(0);
  // Many a Long fits the framing, such as every timestamp.
  if (number && isBinary(toText(bytes, isCut)) && !fitsProtobuf(bytes)) return { number };
  return { schema: unframe(bytes, isCut, format) };
}

/**
 * @param {string} text
 * @param {Format} format
 */
function needsHex(text, format) {
  return format === "hex" || (format !== "text" && format !== "json" && isBinary(text));
}

/**
 * Returns a field in one line, with the type of its number or its schema.
 * @param {Field} field
 * @param {Format} format
 * @returns {{text: string, type?: string, schema?: {id: number, isGuess: boolean} | null}}
 */
export function preview(field, format) {
  const bytes = decode(field);
  const isCut = bytes.length < field.size;
  const { number, schema } = interpret(bytes, isCut, format);
  if (number) return number;
  const shown = schema?.payload ?? bytes;
  const text = toText(shown, isCut);
  const isHex = schema ? !schema.hasJson : needsHex(text, format);
  const readable = format !== "text" && /^\s*[{["]/.test(text) ? unescaped(text) : text;
  return { text: (isHex ? toHex(shown) : readable) + (isCut ? "…" : ""), schema };
}

/**
 * Returns everything that binary bytes can be, such as `42 as Long`. A record has no types.
 * @param {Uint8Array} bytes
 * @param {boolean} isCut
 * @param {Format} format
 */
export function meanings(bytes, isCut, format) {
  const isRequested = format === "integer" || format === "float";
  if (!isRequested && !isBinary(toText(bytes, isCut))) return [];
  const numbers = readings(bytes).map(({ text, type }) => `${text} as ${type}`);
  const schema = unframe(bytes, isCut, format);
  if (!schema) return numbers;
  const framing = schema.isGuess ? ", if this is Confluent's framing" : " in Confluent's framing";
  return [...numbers, `schema ${schema.id}${framing}`];
}

/**
 * Returns the start of a field, and the format that was used. JSON falls back to text.
 * @param {Uint8Array} bytes
 * @param {boolean} isWhole Whether these are all of its bytes.
 * @param {Format} format
 * @param {number} maxLength The number of characters, or of bytes for hex.
 */
export function render(bytes, isWhole, format, maxLength) {
  const { number, schema } = interpret(bytes, !isWhole, format);
  const payload = schema?.hasJson && toText(schema.payload, !isWhole);
  const isFramedJson = payload && isJson(payload);
  const text = isFramedJson ? payload : toText(bytes, !isWhole);
  if (number || (!isFramedJson && needsHex(text, format))) {
    const isCut = bytes.length > maxLength;
    return { kind: "hex", blocks: hexDump(bytes.subarray(0, maxLength)), isCut };
  }
  const kind = format !== "text" && isJson(text) ? "JSON" : "text";
  const whole = kind === "JSON" ? unescaped(indent(text, maxLength)) : text;
  return { kind, blocks: [whole.slice(0, maxLength)], isCut: whole.length > maxLength };
}
