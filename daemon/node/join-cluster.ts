/**
 * The HTTPS client of a manager's join listener. A node obtains its certificate (a *grant*) there in one of three ways:
 *
 * - `joinThrough`: a new node presents a join token.
 * - `rejoinThrough`: a node whose certificate has expired presents a join token, and proves that it has its old key.
 * - `renewThrough`: a node presents its current certificate.
 *
 * The first two do not trust the manager yet. They verify it with the digest of the root certificate, which is part of the token.
 */
import type { KeyObject } from 'node:crypto';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { Agent, request, type RequestOptions } from 'node:https';
import type { TLSSocket } from 'node:tls';
import type { Issued, JoinBody } from '../../actors/node/membership/certificate/issued.ts';
import { readAtMost } from '../../domain/common/read-at-most.ts';
import { isManagerList } from '../../bus/protocol.ts';
import { faultOf, wireFaultFrom } from '../../bus/wire-fault.ts';
import type { RejoinClaim } from '../../domain/managers/ca/ports.ts';
import { badTokenFault } from '../../domain/interface/commands/join.ts';
import { daemonFault, Fault } from '../../domain/common/errors.ts';
import { limits } from '../../domain/common/limits.ts';
import { plainFields } from '../../domain/common/same-data.ts';
import {
  type JoinToken,
  normalizeCertificates,
  parseJoinToken,
  proveRejoin,
  readCertificate,
  rejoinChannel,
  rootMatchesToken,
  verifyNodeCertificate,
} from '../../pki/mod.ts';
import { timeoutSignal } from '../../lib/clock.ts';
import { jsonFrom } from '../../lib/parse-json.ts';
import { firstToEnd } from '../../lib/scopes.ts';

/** DNS name in every manager's certificate: at any address, only a manager is accepted as the server. */
const managerName = 'swarm-manager';
/** Request timeouts. The root certificate is available at once, whereas a grant (the issued certificate) waits for a commit. */
const timeoutMs = { root: 10_000, grant: 600_000, renewal: 30_000 } as const;

/** Parses a join token, or throws Docker's error. Returns undefined for an empty one, so that a wrong address is reported first. */
export function tokenFrom(text: string): JoinToken | undefined {
  if (text === '') return undefined;
  const result = parseJoinToken(text);
  if (!result.ok) throw daemonFault('InvalidArgument', 'invalid join token');
  return result.token;
}

/**
 * Joins through one manager: reads its root without trusting it, compares it with the token's digest, and only then sends token and
 * request, over a connection verified against that root. Throws `Fault`.
 */
export async function joinThrough(
  addr: string,
  token: JoinToken | undefined,
  joinBody: JoinBody,
  signal: AbortSignal,
): Promise<Issued> {
  const root = await rootByToken(addr, token, signal);
  const body = JSON.stringify(joinBody);
  const response = await exchange(addr, {
    path: '/v1/join',
    root,
    body,
    signal,
    limitMs: timeoutMs.grant,
  });
  return grantFrom(response);
}

/** Reads the root without trusting it, and compares it with the token's digest. */
async function rootByToken(
  addr: string,
  token: JoinToken | undefined,
  signal: AbortSignal,
): Promise<string> {
  const root = rootOf(await exchange(addr, { path: '/v1/ca', signal, limitMs: timeoutMs.root }));
  // without a token the manager cannot be verified, and it refuses the request
  if (token === undefined) throw badTokenFault();
  if (!rootMatchesToken(root, token))
    throw daemonFault(
      'Unknown',
      `remote CA does not match fingerprint. Expected: ${token.rootDigest.toString('hex')}`,
    );
  return root;
}

/** Rejoins through one manager under the same node ID, proving ownership of the node's last key. Throws `Fault`. */
export async function rejoinThrough(
  addr: string,
  token: { readonly token: JoinToken | undefined; readonly text: string },
  claim: Omit<RejoinClaim, 'channel'>,
  lastKey: KeyObject,
  signal: AbortSignal,
): Promise<Issued> {
  const root = await rootByToken(addr, token.token, signal);
  const { nodeId, requestPem } = claim;
  const body = (socket: TLSSocket): string =>
    JSON.stringify({
      token: token.text,
      nodeId,
      request: requestPem,
      proof: proveRejoin({ ...claim, channel: rejoinChannel(socket) }, lastKey),
    });
  const limitMs = timeoutMs.renewal;
  const grant = grantFrom(
    await exchange(addr, { path: '/v1/rejoin', root, body, signal, limitMs }),
  );
  if (grant.nodeId !== nodeId || grant.clusterId !== claim.clusterId)
    throw daemonFault('Unknown', 'the manager sent the certificate of another node');
  return grant;
}

/** Requests a new certificate, authenticating with the current one. Throws `Fault`, also if it is invalid or for another node. */
export async function renewThrough(
  addr: string,
  own: { readonly cert: string; readonly key: string; readonly ca: string },
  request: string,
  signal: AbortSignal,
): Promise<Issued> {
  const grant = grantFrom(
    await exchange(addr, {
      path: '/v1/renew',
      root: own.ca,
      identity: own,
      body: JSON.stringify({ request }),
      signal,
      limitMs: timeoutMs.renewal,
    }),
  );
  if (grant.nodeId !== readCertificate(own.cert).nodeId)
    throw daemonFault('Unknown', 'the manager sent the certificate of another node');
  return grant;
}

function rootOf(response: unknown): string {
  const root = (response as { readonly root?: unknown } | null)?.root;
  if (typeof root !== 'string')
    throw daemonFault('Unknown', 'the manager sent no root certificate');
  try {
    return normalizeCertificates(root);
  } catch {
    throw daemonFault('Unknown', 'the manager sent no root certificate');
  }
}

/** Validates the certificate that a manager issued. The manager is trusted by now, but a node must not store an unusable certificate. */
function grantFrom(response: unknown): Issued {
  const { managers, ...fields } = plainFields(response) ?? {};
  const certificate = String(fields['certificate']);
  const roots = String(fields['roots']);
  const clusterId = String(fields['clusterId']);
  // This node's clock may differ from the manager's. Certificates are backdated by an hour to allow for that.
  const verified = verifyNodeCertificate(certificate, roots, clusterId, Date.now());
  if (!verified.ok)
    throw daemonFault(
      'Unknown',
      `the manager sent a certificate that is refused: ${verified.reason}`,
    );
  const { nodeId, role } = verified;
  // The certificate must be a node's rather than a bus client's, and must agree with the response's own fields.
  const isNode = role !== 'client' && role === fields['role'] && nodeId === fields['nodeId'];
  if (!isNode || !isManagerList(managers))
    throw daemonFault('Unknown', 'the manager sent a malformed response');
  return { nodeId, clusterId, role, certificate, roots, managers };
}

export interface Exchange {
  readonly path: string;
  /** The trusted root; without it, the server is not verified, and nothing may be sent. */
  readonly root?: string;
  /** The body, or a function that makes it when the connection is open. */
  readonly body?: string | ((socket: TLSSocket) => string);
  /** The caller's own certificate. */
  readonly identity?: { readonly cert: string; readonly key: string };
  readonly signal: AbortSignal;
  readonly limitMs: number;
  /** The maximum size of the response. */
  readonly bytesMax?: number;
}

/** Sends one request to a manager's join listener, and parses the response as JSON. Rejects like `exchangeBytes`. */
export async function exchange(addr: string, options: Exchange): Promise<unknown> {
  const response = jsonFrom(await exchangeBytes(addr, options));
  if (response !== undefined) return response;
  throw daemonFault('Unavailable', `cannot reach manager ${addr}: unreadable response`);
}

/** Sends one request to a manager's join listener. Rejects with its `Fault`, or with `Unavailable` if it does not respond. */
export function exchangeBytes(addr: string, options: Exchange): Promise<Buffer> {
  const { body, bytesMax = limits.joinBodyBytesMax } = options;
  const url = new URL(`https://${addr}`);
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void =>
      reject(
        error instanceof Fault
          ? error
          : daemonFault('Unavailable', `cannot reach manager ${addr}: ${error.message}`),
      );
    const onResponse = (res: IncomingMessage): void => {
      readAtMost(res, bytesMax, new Error('answer too large')).then(
        (response) => (res.statusCode === 200 ? resolve(response) : fail(faultFrom(response))),
        fail,
      );
    };
    const req = request(requestOptions(url, options), onResponse);
    req.on('error', fail);
    if (typeof body === 'function') sendAfterHandshake(req, body);
    else req.end(body);
  });
}

function requestOptions({ hostname, port }: URL, options: Exchange): RequestOptions {
  const { path, root, body, identity, signal, limitMs } = options;
  const serverTrust = root === undefined ? { rejectUnauthorized: false } : { ca: root };
  const clientCertificate =
    identity === undefined ? {} : { cert: identity.cert, key: identity.key };
  return {
    host: hostname.replaceAll(/[[\]]/g, ''),
    port: port === '' ? 443 : Number(port),
    path,
    method: body === undefined ? 'GET' : 'POST',
    agent: new Agent({ keepAlive: false }),
    servername: managerName,
    ...serverTrust,
    ...clientCertificate,
    headers: body === undefined ? {} : { 'content-type': 'application/json' },
    signal: firstToEnd([signal, timeoutSignal(limitMs)]),
  };
}

/** Sends a body that depends on the TLS connection, such as a proof that is valid only on this connection. */
function sendAfterHandshake(req: ClientRequest, makeBody: (socket: TLSSocket) => string): void {
  req.on('socket', (socket) =>
    socket.once('secureConnect', () => {
      try {
        req.end(makeBody(socket as TLSSocket));
      } catch (error) {
        req.destroy(error as Error);
      }
    }),
  );
}

function faultFrom(response: Buffer): Error {
  const parsed = jsonFrom(response);
  if (parsed === undefined) return new Error('unreadable answer');
  const fault = wireFaultFrom(plainFields(parsed)?.['error']);
  return fault === undefined ? new Fault('Unknown', 'refused') : faultOf(fault);
}
