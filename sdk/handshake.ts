import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

export interface ClientTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly servername: string;
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface HandshakeOptions {
  readonly tls: ClientTls;
  /** The commands to send once TLS is established, beginning with `CONNECT`. */
  readonly commands: readonly string[];
  readonly timeoutMs: number;
}

/** A connection that a manager has accepted. */
export interface Session {
  /** The socket is paused, so that no data is lost before its next reader resumes it. */
  readonly socket: Socket;
  /** Everything that the server has sent so far, beginning with its `INFO`. */
  readonly received: Uint8Array;
}

/** The server has responded with `-ERR`. The message is one of the errors of the NATS protocol. */
export class ServerRefusal extends Error {}

const defaultPort = 4222;
/** The greeting arrives before the server is authenticated, so its size is limited. */
const receivedBytesMax = 65_536;

export function addressOf(server: string): Address {
  const { hostname, port } = new URL(`nats://${server.trim().replace(/^\w+:\/\//, '')}`);
  return { host: hostname.replace(/^\[|\]$/g, ''), port: port === '' ? defaultPort : Number(port) };
}

const errorWith = (code: string): Error => Object.assign(new Error(code), { code });

/** Connects to one address and authenticates. If it fails or is aborted, it leaves no socket or timer behind. */
export function handshake(
  { host, port }: Address,
  { tls, commands, timeoutMs }: HandshakeOptions,
  signal: AbortSignal,
): Promise<Session> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const tcp = connectTcp(port, host).setNoDelay(true);
    const timer = setTimeout(() => fail(errorWith('ETIMEDOUT')), timeoutMs);
    const onAbort = (): void => fail(errorWith('ECANCELED'));
    const onClose = (): void => fail(errorWith('ECONNRESET'));
    let socket = tcp;
    let greeting = '';
    let response = '';

    function stopWaiting(): void {
      clearTimeout(timer);
      signal.removeEventListener('abort', onAbort);
    }

    function fail(error: Error): void {
      stopWaiting();
      socket.destroy();
      tcp.destroy();
      reject(error);
    }

    function onGreeting(chunk: Buffer): void {
      greeting += chunk.toString('latin1');
      if (greeting.length > receivedBytesMax) return fail(errorWith('EPROTO'));
      if (!greeting.includes('\n')) return;
      // Anybody on the path can write plain text, so nothing but one INFO is accepted before TLS.
      if (!/^INFO .*\r\n$/.test(greeting)) return fail(errorWith('EPROTO'));
      tcp.off('data', onGreeting).off('close', onClose);
      try {
        socket = connectTls({ ...tls, socket: tcp, rejectUnauthorized: true });
      } catch (error) {
        return fail(error as Error);
      }
      socket.on('error', fail).on('close', onClose).on('data', onResponse);
      socket.once('secureConnect', () => socket.write([...commands, 'PING', ''].join('\r\n')));
    }

    function onResponse(chunk: Buffer): void {
      response += chunk.toString('latin1');
      const refusal = /^-ERR '(.*)'/m.exec(response);
      if (refusal !== null) return fail(new ServerRefusal(refusal[1]));
      if (response.length > receivedBytesMax) return fail(errorWith('EPROTO'));
      if (!/^PONG\r\n/m.test(response)) return;
      stopWaiting();
      socket.pause().off('data', onResponse);
      resolve({ socket, received: Buffer.from(greeting + response, 'latin1') });
    }

    signal.addEventListener('abort', onAbort);
    tcp.on('error', fail).on('close', onClose).on('data', onGreeting);
  });
}
