import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import type { ProbeResult } from '../../actors/agent/ports/proxy.ts';
import type { ResponseProbe } from '../../domain/model/sockets.ts';
import type { TaskPlace } from '../../engine/engine-facts.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { inScope } from '../../lib/scopes.ts';
import { handshake, headRequest, http2Preface, malformed, responseTo } from './exchange.ts';

const limitMs = { connection: 3_000, response: 60_000 } as const;

/** Any version of HTTP counts, whatever the route's scheme is: the proxy's checks report a mismatch. */
const isHttp = (response = ''): boolean =>
  response.startsWith('HTTP/') || response.startsWith('\0');

/** Sends one request from this machine to one of its tasks. Never rejects. */
export function askAt(
  place: TaskPlace,
  { port, scheme, host, path }: ResponseProbe,
  isMalformed: boolean,
  scope: AbortSignal,
): Promise<ProbeResult> {
  const plain = isMalformed ? malformed : headRequest(host, path);
  const request = scheme === 'h2c' ? http2Preface : plain;
  return inScope([scope, timeoutSignal(limitMs.response)], async (signal) => {
    const open = async (): Promise<Socket> => {
      const socket = connect({ ...place, port, signal }).on('error', () => undefined);
      const timer = setTimeout(() => socket.destroy(new Error('timed out')), limitMs.connection);
      await once(socket, 'connect').finally(() => clearTimeout(timer));
      return socket;
    };
    const first = await open();
    const socket =
      scheme === 'https'
        ? await handshake(first, host, signal).catch(() => (signal.aborted ? undefined : open()))
        : first;
    return socket && isHttp(await responseTo(socket, request, signal)) ? 'response' : 'silence';
  }).catch(() => 'unreachable');
}
