import { errorText } from '../domain/common/errors.ts';
import { CodecError, type Encoding, encodeBody } from './codec.ts';
import { BusError } from './ports.ts';
import type { WireFault } from './wire-fault.ts';

/** Encodes one message. Throws `BusError` `too-large` above the limit. */
export function encodeMessage(subject: string, body: unknown, encoding: Encoding): Uint8Array {
  try {
    return encodeBody(body, encoding);
  } catch (error) {
    if (!(error instanceof CodecError) || error.code !== 'too-large') throw error;
    throw new BusError('too-large', `message to ${subject}: ${error.message}`);
  }
}

/**
 * Encodes a response. If it is too large, encodes a refusal instead, so that the requester need not wait for its timeout.
 * @param onError receives the encoding error
 */
export function encodeResponse(
  subject: string,
  body: unknown,
  encoding: Encoding,
  onError: (error: Error) => void,
): Uint8Array {
  try {
    return encodeMessage(subject, body, encoding);
  } catch (error) {
    onError(error as Error);
    return encodeBody({ ok: false, error: tooLarge(error) }, encoding);
  }
}

const tooLarge = (error: unknown): WireFault => ({
  code: 'ResourceExhausted',
  message: `the answer cannot be sent: ${errorText(error)}`,
  origin: 'manager',
});
