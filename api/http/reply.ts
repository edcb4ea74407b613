import type { IncomingMessage, ServerResponse } from 'node:http';
import { Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import type { RouteReply } from '../call.ts';
import { discarder } from './discard.ts';
import { describeError } from './errors.ts';
import type { HeaderMap } from '../identity.ts';
import type { Readers } from './readers.ts';
import { Sink } from './sink.ts';

const json = 'application/json';
const plain = 'text/plain; charset=utf-8';
/** How long the rest of an unwanted body may take to arrive before the connection is closed, ms. */
const restOfBodyMs = 10_000;

/** Sends a route's reply. Resolves when all of it has been handed to the connection, or the client has disconnected. */
export async function sendReply(
  readers: Readers,
  res: ServerResponse,
  headers: HeaderMap,
  { status, body, items }: RouteReply,
): Promise<void> {
  if (items !== undefined) await sendList(readers, res, status, headers, items);
  else if (status === 204) res.writeHead(status, headers).end();
  else if (body === undefined) head(res, status, headers, undefined, '').end();
  else {
    const text = `${JSON.stringify(body)}\n`;
    readers.end(head(res, status, headers, json, text), text);
  }
}

const texts = new WeakMap<object, string>();
const cachedLengthMax = 16_384;

/** Encodes an item as JSON. Routes freeze the items that they reuse, and the JSON of those is cached. */
function jsonOf(item: unknown): string {
  if (typeof item !== 'object' || item === null || !Object.isFrozen(item))
    return JSON.stringify(item);
  const text = texts.get(item) ?? JSON.stringify(item);
  if (text.length <= cachedLengthMax) texts.set(item, text);
  return text;
}

/** Sends a long list chunk by chunk, as fast as the client reads: the whole list could exceed the memory, or the length of a string. */
async function sendList(
  readers: Readers,
  res: ServerResponse,
  status: number,
  headers: HeaderMap,
  items: Iterable<unknown>,
): Promise<void> {
  const sink = new Sink(res, readers);
  let chunk = '[';
  let separator = '';
  for (const item of items) {
    chunk += `${separator}${jsonOf(item)}`;
    separator = ',';
    if (chunk.length < limits.listChunkLength) continue;
    if (!res.headersSent) res.writeHead(status, { ...headers, 'Content-Type': json });
    await sink.write(chunk);
    if (res.destroyed) return;
    chunk = '';
  }
  const rest = `${chunk}]\n`;
  if (!res.headersSent) head(res, status, headers, json, rest);
  readers.end(res, rest);
}

/** Sends an error in Docker's format. `asText` is for clients of API versions that predate JSON errors. */
export function sendError(
  req: IncomingMessage,
  res: ServerResponse,
  headers: HeaderMap,
  error: unknown,
  asText = false,
): void {
  if (res.headersSent) {
    res.destroy();
    return;
  }
  const { status, message } = describeError(error);
  if (!req.complete && !req.destroyed) discardRest(req);
  const text = asText ? `${message}\n` : `${JSON.stringify({ message })}\n`;
  // The reason goes in a header, because Docker's error body has only a message.
  const reason = error instanceof Fault && error.reason && { 'Natswarm-Reason': error.reason };
  head(res, status, { ...headers, ...reason }, asText ? plain : json, text).end(text);
}

/** Reads the rest of a refused body for a while, so that the client receives the response instead of a broken pipe. */
function discardRest(req: IncomingMessage): void {
  const timer = setTimeout(() => req.destroy(), restOfBodyMs).unref();
  req.once('close', () => clearTimeout(timer));
  discard(req);
}
const discard = discarder(() => performance.now());

function head(
  res: ServerResponse,
  status: number,
  headers: HeaderMap,
  type: string | undefined,
  body: string,
): ServerResponse {
  const typed = type === undefined ? headers : { ...headers, 'Content-Type': type };
  return res.writeHead(status, { ...typed, 'Content-Length': Buffer.byteLength(body) });
}
