import { JournalError, type LogRecord } from '../ports.ts';

/** A journal frame holds log records. Each has a big-endian header of 8 bytes of sequence and 4 bytes of length, and then its data. */
const headBytes = 12;

export const recordBytes = (record: LogRecord): number => headBytes + record.data.length;

export function encodeRecords(records: readonly LogRecord[]): Buffer {
  const heads = records.map(({ seq, data }) => {
    const head = Buffer.alloc(headBytes);
    head.writeBigUInt64BE(BigInt(seq), 0);
    head.writeUInt32BE(data.length, 8);
    return head;
  });
  return Buffer.concat(records.flatMap(({ data }, index) => [heads[index] as Buffer, data]));
}

/** Yields the records of a frame, which share the payload's memory. `file` is only used in the message of a `JournalError`. */
export function* decodeRecords(payload: Buffer, file: string): Generator<LogRecord, void> {
  const malformed = (): JournalError => new JournalError(`${file} contains a malformed frame`);
  let at = 0;
  while (at < payload.length) {
    const dataStart = at + headBytes;
    if (dataStart > payload.length) throw malformed();
    const dataEnd = dataStart + payload.readUInt32BE(at + 8);
    if (dataEnd > payload.length) throw malformed();
    yield { seq: Number(payload.readBigUInt64BE(at)), data: payload.subarray(dataStart, dataEnd) };
    at = dataEnd;
  }
}

/** Splits a list into frames of about `bytesMax`; a larger record gets a frame for itself. */
export function* inFrames(
  records: readonly LogRecord[],
  bytesMax: number,
): Generator<readonly LogRecord[], void> {
  let frame: LogRecord[] = [];
  let bytes = 0;
  for (const record of records) {
    if (frame.length > 0 && bytes + recordBytes(record) > bytesMax) {
      yield frame;
      frame = [];
      bytes = 0;
    }
    frame.push(record);
    bytes += recordBytes(record);
  }
  if (frame.length > 0) yield frame;
}
