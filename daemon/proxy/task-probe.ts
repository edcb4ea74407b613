import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect, type Socket } from 'node:net';
import type { ProbeResult } from '../../actors/agent/ports/proxy.ts';
import { limits } from '../../domain/limits.ts';
import type { ResponseProbe } from '../../domain/model/sockets.ts';
import type { TaskPlace } from '../../engine/engine-facts.ts';
import { Queue } from '../../lib/async.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { inScope } from '../../lib/scopes.ts';
import { connectFrom, DialerError } from '../task-network.ts';
import { handshake, headRequest, http2Preface, malformed, responseTo } from './exchange.ts';

type Request = Omit<ResponseProbe, 'port'>;

const limitMs = {
  connection: 3_000,
  proxyConnection: 10_000,
  response: limits.routeProbeMs,
} as const;
/** A connection from a proxy needs a process until it is open. */
const dialers = new Queue(limits.probesMax, () => new DialerError('other probes are connecting'));

/** Some gRPC servers reset the stream of a request that is not theirs. That is a response, too. */
function resultInHttp2(
  socket: Socket,
  { scheme, host, path }: Request,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const origin = `${scheme === 'https' ? 'https' : 'http'}://${host}`;
  const session = connectHttp2(origin, { createConnection: () => socket });
  return new Promise<ProbeResult>((resolve) => {
    let isHttp2 = false;
    signal.addEventListener('abort', () => resolve('silence'));
    session.on('remoteSettings', () => (isHttp2 = true)).on('error', () => resolve('silence'));
    session
      .request({ ':method': 'HEAD', ':path': path, 'user-agent': 'natswarm' })
      .on('response', (headers) => resolve(headers[':status'] === 403 ? 'forbidden' : 'response'))
      .on('error', () => undefined)
      .on('close', () => resolve(isHttp2 && !session.destroyed ? 'response' : 'silence'));
  }).finally(() => session.destroy());
}

/** In the protocol that the proxy would use. */
async function resultOn(
  plain: Socket,
  probe: Request,
  isMalformed: boolean,
  signal: AbortSignal,
): Promise<ProbeResult> {
  const { scheme, host, path } = probe;
  const secured =
    scheme === 'https' ? await handshake(plain, host, signal, ['h2', 'http/1.1']) : undefined;
  const socket = secured ?? plain;
  if (scheme === 'h2c' || secured?.alpnProtocol === 'h2') {
    if (!isMalformed) return resultInHttp2(socket, probe, signal);
    return (await responseTo(socket, http2Preface, signal))?.startsWith('\0')
      ? 'response'
      : 'silence';
  }
  const head = await responseTo(socket, isMalformed ? malformed : headRequest(host, path), signal);
  if (!head?.startsWith('HTTP/')) return 'silence';
  return /^HTTP\/\S+ 403/.test(head) ? 'forbidden' : 'response';
}

/** Sends one request from this machine to one of its tasks. Never rejects. */
export function askAt(
  place: TaskPlace,
  probe: ResponseProbe,
  isMalformed: boolean,
  scope: AbortSignal,
): Promise<ProbeResult> {
  return inScope([scope, timeoutSignal(limitMs.response)], async (signal): Promise<ProbeResult> => {
    const socket = connect({ ...place, port: probe.port, signal }).on('error', () => undefined);
    const timer = setTimeout(() => socket.destroy(new Error('timed out')), limitMs.connection);
    await once(socket, 'connect').finally(() => clearTimeout(timer));
    return resultOn(socket, probe, isMalformed, signal)
      .catch((): ProbeResult => 'silence')
      .finally(() => socket.destroy());
  }).catch(() => 'unreachable');
}

/** Sends the same request from the network of a proxy of this machine. Rejects if it could not be sent, which says nothing about the task. */
export async function respondsToProxy(
  engineSocket: string,
  proxyTaskId: string,
  address: string,
  probe: ResponseProbe,
  isMalformed: boolean,
): Promise<boolean> {
  const signal = timeoutSignal(limitMs.response);
  try {
    const to = { host: address, port: probe.port };
    const socket = await dialers.run(
      () => connectFrom(engineSocket, proxyTaskId, to, signal, limitMs.proxyConnection),
      signal,
    );
    const result = await resultOn(socket, probe, isMalformed, signal).finally(() =>
      socket.destroy(),
    );
    return result !== 'silence';
  } catch (error) {
    if (error instanceof DialerError) throw error;
    return false;
  }
}
