import type { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { detectPeerClose } from '../../sockets/peer-close.ts';
import type { OnStreamEnd } from './cut-streams.ts';

export interface StreamWatch {
  /** Whether the end of the output came from the engine, and not from a lost tunnel. */
  readonly isEndGenuine: () => boolean;
  readonly onEnd: OnStreamEnd;
}

/**
 * Forwards the end of a hijacked stream's output to the client, and reports whether the stream was cut. It counts as cut unless the client
 * was sent all of the engine's output, or left by itself.
 */
export function watchOutcome(client: Socket, output: Readable, watch: StreamWatch): void {
  let isSettled = false;
  const settle = (isCut: boolean): void => {
    if (!isSettled) watch.onEnd(isCut);
    isSettled = true;
  };
  const endOutput = (): void => {
    // The cut is recorded first, because the client requests the exit code as soon as it sees the end.
    if (!output.readableEnded || !watch.isEndGenuine()) settle(true);
    client.end();
  };
  output.on('end', endOutput).on('close', endOutput);
  client.on('finish', () => settle(false));
  client.on('error', () => settle(false));
  client.on('close', () => settle(true));
  if (client.readableEnded) detectPeerClose(client);
  else client.on('end', () => detectPeerClose(client));
}
