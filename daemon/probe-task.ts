import { get, type IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import type { ProbeResponse } from '../actors/agent/probe-handler.ts';
import type { ProbeRequest } from '../bus/probe-bodies.ts';
import { Fault } from '../domain/common/errors.ts';
import { limits } from '../domain/common/limits.ts';
import { readAtMost } from '../domain/common/read-at-most.ts';
import type { ProbeUrl } from '../domain/spec/probe-url.ts';
import { timeoutSignal } from '../lib/clock.ts';
import { probeFromProxy } from './proxy/task-probe.ts';
import { connectFrom, connectToTask } from './task-network.ts';

/**
 * Fetches a URL from inside the network namespace of a local task, without following redirects. It can therefore reach only what the
 * task itself can reach.
 * A URL without a host, such as `http://:8080/`, addresses the task itself, and `ownPort` is its port.
 * With `route`, the task is an HTTPS proxy and the URL names one of its backends. The result then only tells whether that responded.
 */
export async function probeTask(
  engineSocket: string,
  taskId: string,
  { url, ownPort }: ProbeUrl,
  route?: ProbeRequest['route'],
): Promise<ProbeResponse> {
  const urlWithHost = url.replace('://:', '://localhost:');
  const { protocol, hostname, port, host, pathname, search } = new URL(urlWithHost);
  const path = pathname + search;
  if (route !== undefined) {
    const to = { host: hostname, port: Number(port) || 80 };
    const result = await probeFromProxy(engineSocket, taskId, to, { ...route, path });
    return { status: 0, text: '', isSilent: result !== 'response', isClosed: result === 'closed' };
  }
  const signal = timeoutSignal(limits.probeMs);
  const isTls = protocol === 'https:';
  const defaultPort = isTls ? 443 : 80;
  const target = hostname.replace(/[[\]]/g, '');
  try {
    const remote = { host: target, port: Number(port) || defaultPort };
    const plain =
      ownPort === undefined
        ? await connectFrom(engineSocket, taskId, remote, signal)
        : await connectToTask(engineSocket, taskId, ownPort, signal);
    // SNI allows no IP address. Without it, the certificate is verified against `host`.
    const sni = isIP(target) === 0 ? { servername: target } : {};
    const socket = isTls ? connectTls({ socket: plain, host: target, ...sni }) : plain;
    return await getOverSocket(socket, { host, path }, signal);
  } catch (error) {
    if (signal.aborted)
      throw new Fault(
        'Internal',
        `no answer within ${limits.probeMs / 1_000} s`,
        'manager',
        'no-answer',
      );
    throw error;
  }
}

/** Sends one GET request, and reads at most `limits.probeBytesMax` of the response. */
async function getOverSocket(
  socket: Duplex,
  { host, path }: { readonly host: string; readonly path: string },
  signal: AbortSignal,
): Promise<ProbeResponse> {
  const headers = { host, 'user-agent': 'natswarm', accept: '*/*', connection: 'close' };
  try {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ createConnection: () => socket, path, headers, signal }, resolve).on('error', reject);
    });
    const tooLarge = new Error(`the response exceeds ${limits.probeBytesMax} bytes`);
    const body = await readAtMost(response, limits.probeBytesMax, tooLarge);
    return { status: response.statusCode ?? 0, text: body.toString() };
  } finally {
    socket.destroy();
  }
}
