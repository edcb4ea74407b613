/** The HTTPS client for external CAs that speak the CFSSL protocol. */
import { type IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { errorText } from '../../domain/common/errors.ts';
import { readAtMost } from '../../domain/common/read-at-most.ts';
import { PkiError } from '../errors.ts';
import type { CfsslClient, CfsslConnect } from '../external-ca.ts';

export interface CfsslOptions {
  /** Returns the manager's client certificate and key. It is called for each connection, since they are renewed. */
  readonly identity: () => { readonly certificatePem: string; readonly keyPem: string };
  /** The timeout of one whole exchange. */
  readonly timeoutMs: number;
  readonly responseBytesMax: number;
}

/** Returns a factory of clients that trust only the roots they are given, not the system's, and that accept only https URLs. */
export function cfsslConnect(options: CfsslOptions): CfsslConnect {
  return (trustedRootsPem) => {
    const tls = () => {
      const { certificatePem, keyPem } = options.identity();
      const minVersion = 'TLSv1.2' as const;
      return { ca: trustedRootsPem, cert: certificatePem, key: keyPem, minVersion };
    };
    return {
      post: (url, body) => post(httpsUrl(url), body, { ...tls(), ...options }),
      reach: (url) => reach(httpsUrl(url), { ...tls(), ...options }),
    } satisfies CfsslClient;
  };
}

interface Exchange extends Omit<CfsslOptions, 'identity'> {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly minVersion: 'TLSv1.2';
}

function httpsUrl(text: string): URL {
  if (!URL.canParse(text)) throw failed('not a URL');
  const url = new URL(text);
  if (url.protocol !== 'https:') throw failed('invalid HTTP scheme');
  return url;
}

const failed = (why: string, cause?: unknown): PkiError =>
  new PkiError('external-ca', `external CA: ${why}`, cause === undefined ? {} : { cause });

/** Posts JSON and returns the response's body. Redirects are not followed, because the user has not configured their targets. */
async function post(url: URL, body: string, exchange: Exchange): Promise<string> {
  const { timeoutMs, responseBytesMax, ...tls } = exchange;
  const signal = AbortSignal.timeout(timeoutMs);
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) };
  // without an agent every exchange has a new connection, with the current certificate
  const sent = { ...tls, method: 'POST', headers, signal, agent: false as const };
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => reject(failed(errorText(error), error));
    const outgoing = request(url, sent, (response) => {
      readResponse(response, responseBytesMax).then(resolve, fail);
    });
    outgoing.on('error', fail);
    outgoing.end(body);
  });
}

async function readResponse(response: IncomingMessage, bytesMax: number): Promise<string> {
  if (response.statusCode !== 200) {
    response.destroy();
    throw new Error(`unexpected status code ${response.statusCode}`);
  }
  return (await readAtMost(response, bytesMax, new Error('answer too long'))).toString('utf8');
}

async function reach(url: URL, exchange: Exchange): Promise<void> {
  const { timeoutMs, responseBytesMax: _, ...tls } = exchange;
  const host = url.hostname.replace(/^\[(.*)\]$/, '$1');
  const port = url.port === '' ? 443 : Number(url.port);
  const servername = isIP(host) === 0 ? { servername: host } : {};
  return new Promise((resolve, reject) => {
    const socket = connect({ ...tls, host, port, ...servername });
    const end = (error?: unknown): void => {
      clearTimeout(timer);
      socket.destroy();
      if (error === undefined) resolve();
      else reject(failed(errorText(error), error));
    };
    const timer = setTimeout(() => end(new Error('timed out')), timeoutMs);
    socket.once('secureConnect', () => end());
    // This listener stays, because a closing socket may emit further errors.
    socket.on('error', end);
  });
}
