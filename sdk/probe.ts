import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { probeName } from '../domain/clients/probe.ts';

export interface ProbeTls {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
  readonly servername: string;
}

export interface ProbeResult {
  readonly server: string;
  /** `rejected`: one side does not accept the other's certificate. `denied` may pass, as when a manager is starting. */
  readonly outcome: 'accepted' | 'removed' | 'rejected' | 'denied' | 'unreachable';
  /** An error code, such as `ECONNREFUSED`. */
  readonly detail: string;
}

const limitMs = 3_000;
/** OpenSSL's codes for a failed verification, and the TLS alerts that a server sends after one. */
const rejection = /CERT|UNKNOWN_CA|UNABLE_TO_VERIFY|DECRYPT_ERROR/;

/**
 * Tries one manager, and tells why it fails. The NATS client cannot: in TLS 1.3 a server rejects a certificate after the handshake, and
 * the client then waits until its timeout. Never rejects.
 */
export async function probe(server: string, id: string, tls: ProbeTls): Promise<ProbeResult> {
  const sockets: Socket[] = [];
  const timeout = Object.assign(new Error('no response'), { code: 'ETIMEDOUT' });
  const timer = setTimeout(() => sockets.at(-1)?.destroy(timeout), limitMs);
  try {
    const { hostname, port } = new URL(`nats://${server.replace(/^\w+:\/\//, '')}`);
    const tcp = connectTcp(Number(port), hostname.replace(/^\[|\]$/g, ''));
    sockets.push(tcp);
    // the server greets in plain text
    await Promise.race([once(tcp, 'data'), once(tcp, 'close')]);
    const secure = connectTls({ ...tls, socket: tcp });
    sockets.push(secure);
    await once(secure, 'secureConnect');
    const hello = JSON.stringify({ name: probeName, verbose: false });
    secure.write(`CONNECT ${hello}\r\nSUB _INBOX_${id}.probe 1\r\nPING\r\n`);
    return { server, outcome: await outcomeOn(secure), detail: 'not authorized' };
  } catch (error) {
    const { code = 'ECONNRESET' } = error as { readonly code?: string };
    return { server, outcome: rejection.test(code) ? 'rejected' : 'unreachable', detail: code };
  } finally {
    clearTimeout(timer);
    for (const socket of sockets) socket.on('error', () => undefined).destroy();
  }
}

/** The errors are those of the NATS protocol. */
async function outcomeOn(socket: Socket): Promise<ProbeResult['outcome']> {
  let text = '';
  for await (const chunk of socket) {
    text += String(chunk);
    if (/^-ERR 'Permissions Violation/im.test(text)) return 'removed';
    if (/^-ERR '.*'/m.test(text)) return 'denied';
    if (/^PONG/m.test(text)) return 'accepted';
  }
  throw new Error('closed');
}
