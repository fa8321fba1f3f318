// Bindings to Akasa's module interface. You do not need to edit this file: write your rule in rule.ts.
//
// This code works on raw addresses and allocates no objects. AssemblyScript's garbage collector tracks every live
// object, which costs more than running a rule on a small message.

// @ts-ignore: decorator
@external("akasa_1", "log")
declare function hostLog(level: i32, at: usize, bytes: i32): void;

const headBytes: u32 = 8;
const inputBytes: u32 = 56;
const outputBytes: u32 = 40;
const outputHeadBytes: u32 = 4;

/** A message. Fields that you set replace the original values; all other fields are passed on unchanged. */
// @ts-ignore: decorator
@unmanaged
export class Message {
  record: usize = 0;
  kind: u8 = 0;
  reasonCode: u8 = 0;
  newQos: u8 = 0;
  newRetain: u8 = 0;
  /** Offset of the new topic in `area`, or -1 if the topic is unchanged. */
  topicStart: i32 = -1;
  topicBytes: u32 = 0;
  /** Offset of the new payload in `area`, or -1 if the payload is unchanged. */
  payloadStart: i32 = -1;
  payloadBytes: u32 = 0;

  /** The sequence number in a flow, or 0 in a broker rule. */
  get id(): f64 {
    return load<f64>(this.record);
  }

  /** The arrival time, in milliseconds since the Unix epoch. */
  get at(): f64 {
    return load<f64>(this.record, 8);
  }

  get topic(): string {
    return String.UTF8.decodeUnsafe(load<u32>(this.record, 16), load<u32>(this.record, 20));
  }

  set topic(value: string) {
    this.topicStart = areaUsed;
    this.topicBytes = append(changetype<usize>(value));
    this.kind = 1;
  }

  /** True for the empty message that clears a retained message. */
  get clearsRetained(): bool {
    return this.retain && load<u32>(this.record, 28) == 0;
  }

  /** The payload as text. */
  get text(): string {
    return String.UTF8.decodeUnsafe(load<u32>(this.record, 24), load<u32>(this.record, 28));
  }

  set text(value: string) {
    this.payloadStart = -1;
    this.write(value);
  }

  /** Appends to the new payload, which starts empty. Faster than string concatenation, which creates garbage. */
  write(text: string): Message {
    this.continuePayload();
    this.payloadBytes += append(changetype<usize>(text));
    return this;
  }

  /** Appends a number with the given number of decimals (0 to 15). */
  writeNumber(value: f64, decimals: i32 = 0): Message {
    decimals = min(max(decimals, 0), 15);
    const scaled = Math.round(abs(value) * power(decimals));
    // Larger values leave no precision for decimals. NaN and Infinity are not valid JSON, so they become null.
    if (!(scaled < 1e15)) return this.write(isFinite(value) ? value.toString() : "null");
    this.continuePayload();
    this.payloadBytes += appendNumber(<u64>scaled, decimals, value < 0 && scaled > 0);
    return this;
  }

  /** Keeps the payload contiguous: moves it to the end of `area` if other data was written after it. */
  private continuePayload(): void {
    const start = this.payloadStart;
    if (start >= 0 && <u32>start + this.payloadBytes == areaUsed) return;
    this.kind = 1;
    this.payloadStart = areaUsed;
    if (start < 0) this.payloadBytes = 0;
    else {
      const bytes = this.payloadBytes;
      memory.copy(roomFor(bytes), area + start, bytes);
      areaUsed += bytes;
    }
  }

  /** Client identifier of the publisher. */
  get publisher(): string {
    return String.UTF8.decodeUnsafe(load<u32>(this.record, 40), load<u32>(this.record, 44));
  }

  get qos(): u8 {
    return this.newQos;
  }

  set qos(value: u8) {
    this.newQos = value;
    this.kind = 1;
  }

  get retain(): bool {
    return this.newRetain != 0;
  }

  set retain(value: bool) {
    this.newRetain = value ? 1 : 0;
    this.kind = 1;
  }

  /** Returns the numeric value of the first JSON key with this name, at any depth, or NaN. */
  number(key: string): f64 {
    const record = this.record;
    return numberOf(load<u32>(record, 24), load<u32>(record, 28), changetype<usize>(key));
  }

  /** Discards the message. The publisher receives a successful acknowledgement. */
  drop(): void {
    this.kind = 3;
  }

  /** Rejects the message with this reason code (0x80 or above). Broker rules only. */
  refuse(reasonCode: u8): void {
    this.kind = 2;
    this.reasonCode = reasonCode;
  }
}

/** Returns the size of an AssemblyScript string in bytes: two per UTF-16 code unit. */
// @ts-ignore: decorator
@inline
function wideBytes(text: usize): usize {
  return load<u32>(text - 4);
}

function numberOf(start: usize, bytes: usize, key: usize): f64 {
  const end = start + bytes;
  const length = wideBytes(key) >> 1;
  for (let at = start; at + length + 2 < end; at++) {
    at = nextQuote(at, end);
    if (at + length + 2 >= end) break;
    if (load<u8>(at + length + 1) != 0x22 || !isKey(at + 1, key, length)) continue;
    at += length + 2;
    while (at < end && load<u8>(at) <= 0x20) at++;
    if (at >= end || load<u8>(at) != 0x3a) continue;
    do at++;
    while (at < end && load<u8>(at) <= 0x20);
    return numberAt(at, end);
  }
  return NaN;
}

/** Returns the address of the next quote from `at`, or at least `end` if there is none. Scans 8 bytes per step. */
// @ts-ignore: decorator
@inline
function nextQuote(at: usize, end: usize): usize {
  for (; at + 8 <= end; at += 8) {
    const others = load<u64>(at) ^ 0x2222222222222222;
    const quotes = (others - 0x0101010101010101) & ~others & 0x8080808080808080;
    if (quotes != 0) return at + (<usize>ctz(quotes) >> 3);
  }
  while (at < end && load<u8>(at) != 0x22) at++;
  return at;
}

// @ts-ignore: decorator
@inline
function isKey(at: usize, key: usize, length: usize): bool {
  for (let index: usize = 0; index < length; index++) {
    if (load<u8>(at + index) != load<u16>(key + (index << 1))) return false;
  }
  return true;
}

/** Parses a number. The fast path is exact for up to 15 digits without an exponent; other input uses parseFloat. */
function numberAt(start: usize, end: usize): f64 {
  let at = start;
  const negative = at < end && load<u8>(at) == 0x2d;
  if (negative) at++;
  const first = at;
  let digits: u64 = 0;
  /** Address of the first decimal digit, or 0 if there is no decimal point. */
  let point: usize = 0;
  let byte: u32 = 0;
  for (; at < end; at++) {
    byte = load<u8>(at);
    if (byte - 0x30 < 10) digits = digits * 10 + (byte - 0x30);
    else if (byte == 0x2e && point == 0) point = at + 1;
    else break;
  }
  const count = at - first - (point == 0 ? 0 : 1);
  if (count == 0) return NaN;
  if (count > 15 || (at < end && (byte | 0x20) == 0x65)) {
    return parseFloat(String.UTF8.decodeUnsafe(start, min(end - start, 40)));
  }
  const value = point == 0 ? <f64>digits : <f64>digits / power(<i32>(at - point));
  return negative ? -value : value;
}

const powers = memory.data<f64>([1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15]);

// @ts-ignore: decorator
@inline
function power(exponent: i32): f64 {
  return load<f64>(powers + (<usize>exponent << 3));
}

const message = new Message();
/** Buffer that holds new topics and payloads, stored back to back. */
let area: usize = 0;
let areaRoom: u32 = 0;
let areaUsed: u32 = 0;
/** The output: a record count followed by 40-byte records. */
let output: usize = 0;
let outputRoom: u32 = 0;
let count: u32 = 0;
/** Index of the current message. */
let source: u32 = 0;

/** Reserves `bytes` more bytes in `area` and returns their address. */
// @ts-ignore: decorator
@inline
function roomFor(bytes: u32): usize {
  if (areaUsed + bytes > areaRoom) growArea(bytes);
  return area + areaUsed;
}

function growArea(bytes: u32): void {
  const before = area;
  areaRoom = (areaUsed + bytes) * 2;
  area = before == 0 ? heap.alloc(areaRoom) : heap.realloc(before, areaRoom);
  // The buffer may have moved, so update the addresses in existing output records.
  const moved = <u32>(area - before);
  for (let index: u32 = 0; index < count; index++) {
    const record = recordAt(index);
    if (load<u32>(record, 8) != 0) store<u32>(record, load<u32>(record, 8) + moved, 8);
    if (load<u32>(record, 16) != 0) store<u32>(record, load<u32>(record, 16) + moved, 16);
  }
}

/** Appends a string as UTF-8, four ASCII characters per step where possible. Returns the byte count. */
function append(text: usize): u32 {
  const wide = wideBytes(text);
  // A UTF-16 code unit needs up to three bytes, and the fast path writes four bytes per store.
  const to = roomFor(<u32>(wide >> 1) * 3 + 4);
  const end = text + wide;
  let from = text;
  let at = to;
  for (; from + 8 <= end; from += 8) {
    let four = load<u64>(from);
    if ((four & 0xff80ff80ff80ff80) != 0) break;
    four = (four | (four >> 8)) & 0x0000ffff0000ffff;
    store<u32>(at, <u32>(four | (four >> 16)));
    at += 4;
  }
  while (from < end) {
    const letter = load<u16>(from);
    if (letter > 0x7f) {
      at += String.UTF8.encodeUnsafe(from, <i32>((end - from) >> 1), at);
      break;
    }
    store<u8>(at++, letter);
    from += 2;
  }
  const written = <u32>(at - to);
  areaUsed += written;
  return written;
}

function appendNumber(value: u64, decimals: i32, negative: bool): u32 {
  const start = roomFor(64);
  // Write the digits from last to first, then move them into place: at most 18 characters.
  const last = start + 40;
  let at = last;
  let rest = value;
  for (let left = decimals; left > 0; left--) {
    const tenth = tenthOf(rest);
    store<u8>(--at, <u8>(0x30 + (rest - tenth * 10)));
    rest = tenth;
  }
  if (decimals > 0) store<u8>(--at, 0x2e);
  do {
    const tenth = tenthOf(rest);
    store<u8>(--at, <u8>(0x30 + (rest - tenth * 10)));
    rest = tenth;
  } while (rest != 0);
  if (negative) store<u8>(--at, 0x2d);
  const written = <u32>(last - at);
  store<u64>(start, load<u64>(at));
  store<u64>(start, load<u64>(at, 8), 8);
  store<u64>(start, load<u64>(at, 16), 16);
  areaUsed += written;
  return written;
}

/** A 64-bit division is several times slower than a 32-bit division. */
// @ts-ignore: decorator
@inline
function tenthOf(value: u64): u64 {
  return value > u32.MAX_VALUE ? value / 10 : <u64>(<u32>value / 10);
}

/** Calls `onMessage` for each message of a batch and returns the results to the host. */
export function eachMessage(at: usize, onMessage: (message: Message) => void): i64 {
  const messages = load<u32>(at);
  let unchanged = true;
  count = 0;
  areaUsed = 0;
  for (let index: u32 = 0; index < messages; index++) {
    const record = at + headBytes + index * inputBytes;
    message.record = record;
    message.kind = 0;
    message.newQos = load<u8>(record, 48);
    message.newRetain = load<u8>(record, 49);
    message.topicStart = -1;
    message.payloadStart = -1;
    message.payloadBytes = 0;
    source = index;
    // The message's own record comes first, followed by the records that `emit` adds.
    const own = count;
    addRecord();
    onMessage(message);
    const emitted = count - own - 1;
    if (message.kind != 0 || emitted != 0) unchanged = false;
    if (message.kind != 3) {
      fill(recordAt(own), message);
      continue;
    }
    count--;
    if (emitted > 0) memory.copy(recordAt(own), recordAt(own + 1), emitted * outputBytes);
  }
  if (unchanged) return -1;
  store<u32>(output, count);
  return ((<i64>output) << 32) | (outputHeadBytes + count * outputBytes);
}

/** Emits a new message after the current one. Flows only. */
export function emit(topic: string, text: string, qos: u8 = 0): void {
  const made = new Message();
  made.newQos = qos;
  made.topic = topic;
  made.text = text;
  addRecord();
  fill(recordAt(count - 1), made);
  heap.free(changetype<usize>(made));
}

// @ts-ignore: decorator
@inline
function recordAt(index: u32): usize {
  return output + outputHeadBytes + index * outputBytes;
}

// @ts-ignore: decorator
@inline
function addRecord(): void {
  count++;
  if (outputHeadBytes + count * outputBytes > outputRoom) growOutput();
}

function growOutput(): void {
  outputRoom = (outputHeadBytes + count * outputBytes) * 2;
  output = output == 0 ? heap.alloc(outputRoom) : heap.realloc(output, outputRoom);
}

// @ts-ignore: decorator
@inline
function fill(record: usize, from: Message): void {
  store<u32>(record, source);
  store<u8>(record, from.kind, 4);
  store<u8>(record, from.newQos, 5);
  store<u8>(record, from.newRetain, 6);
  store<u8>(record, from.reasonCode, 7);
  // Address and length; 0 means unchanged. Properties are always unchanged, and eight bytes are reserved.
  store<u64>(record, from.topicStart < 0 ? 0 : placeOf(from.topicStart, from.topicBytes), 8);
  store<u64>(record, from.payloadStart < 0 ? 0 : placeOf(from.payloadStart, from.payloadBytes), 16);
  store<u64>(record, 0, 24);
  store<u64>(record, 0, 32);
}

// @ts-ignore: decorator
@inline
function placeOf(start: i32, bytes: u32): u64 {
  return ((<u64>bytes) << 32) | <u64>(area + start);
}

/** Writes a line to the broker's log. */
export function log(text: string): void {
  const bytes = String.UTF8.encode(text);
  hostLog(1, changetype<usize>(bytes), bytes.byteLength);
}

let inputBuffer: usize = 0;

/** Returns the input buffer. The host no longer uses the previous buffer, so it is freed. */
export function akasa_1_alloc(bytes: i32): usize {
  if (inputBuffer != 0) heap.free(inputBuffer);
  inputBuffer = heap.alloc(bytes);
  return inputBuffer;
}
