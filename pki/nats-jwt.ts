import { createHash } from 'node:crypto';
import { isRecord } from '../domain/common/same-data.ts';
import { PkiError } from './errors.ts';
import { isPublicNKey, type NKey, signWithNKey, toBase32, verifyWithNKey } from './nkey.ts';

/* Reads and signs the JWTs of the auth callout, by which nats-server delegates the authentication of connections to the daemon. */

/** Claims format 2 of nats-io/jwt; nats-server refuses newer, and reads older by other rules. */
const claimsVersion = 2;
const header = encodePart({ typ: 'JWT', alg: 'ed25519-nkey' });
const requestAudience = 'nats-authorization-request';
/** A request carries one certificate chain, some 5 KB. */
const tokenCharsMax = 64 * 1024;

/** Subjects a user may and may not use; NATS wildcards allowed; deny wins over allow. */
export interface SubjectRules {
  readonly allow: readonly string[];
  readonly deny?: readonly string[];
}

/** What a connection may do on the bus. */
export interface Permissions {
  readonly publish: SubjectRules;
  readonly subscribe: SubjectRules;
  /** Lets the user respond to requests that it receives: at most `max` messages within `ttlMs` each. */
  readonly respond?: { readonly max: number; readonly ttlMs: number };
}

export interface UserOptions {
  /** The account key that is `auth_callout.issuer` in the server's configuration. */
  readonly issuer: NKey;
  /** `userKey` of the callout: a key that the server made for this one connection. */
  readonly userKey: string;
  /** Name of the account to put the user in, as in the server's configuration. */
  readonly account: string;
  /** Shown as the user's name in the server's events and connection lists. */
  readonly name: string;
  readonly permissions: Permissions;
  readonly nowMs: number;
  /** The server closes the connection at this time ("user authentication expired"); whole seconds. */
  readonly expiresAtMs?: number;
}

/**
 * Signs the JWT that makes a connection a user with these permissions. It is for servers whose accounts are in
 * their configuration: `aud` names the account, and `issuer_account` must be absent. Subjects not
 * allowed are denied, also when the list is empty (to NATS itself an empty list allows everything).
 * Throws `bad-nkey`.
 */
export function signUserJwt(options: UserOptions): string {
  const { permissions, expiresAtMs } = options;
  const { respond } = permissions;
  requirePublic('user', options.userKey);
  return signClaims(options.issuer, options.nowMs, {
    aud: options.account,
    ...(expiresAtMs === undefined ? {} : { exp: Math.floor(expiresAtMs / 1000) }),
    name: options.name,
    sub: options.userKey,
    nats: {
      pub: rules(permissions.publish),
      sub: rules(permissions.subscribe),
      // A Go duration, in ns.
      ...(respond && { resp: { max: respond.max, ttl: respond.ttlMs * 1e6 } }),
      // -1 means no limit on subscriptions, data and payload size.
      subs: -1,
      data: -1,
      payload: -1,
      type: 'user',
    },
  });
}

export interface AuthResponseOptions {
  readonly issuer: NKey;
  readonly request: Pick<AuthRequest, 'userKey' | 'serverId'>;
  readonly nowMs: number;
  /** The decision. The server logs the error; the client only learns of a violation. */
  readonly decision: { readonly userJwt: string } | { readonly error: string };
}

/** Signs the response to a callout as a JWT, to be published to its reply subject. Throws `bad-nkey`. */
export function signAuthResponseJwt(options: AuthResponseOptions): string {
  const { request, decision } = options;
  requirePublic('user', request.userKey);
  requirePublic('server', request.serverId);
  return signClaims(options.issuer, options.nowMs, {
    aud: request.serverId,
    sub: request.userKey,
    nats: {
      ...('userJwt' in decision ? { jwt: decision.userJwt } : { error: decision.error }),
      type: 'authorization_response',
    },
  });
}

/** The server's callout about a connection. Optional texts are undefined where the server has none. */
export interface AuthRequest {
  /** Public nkey of the server, which signed the request. */
  readonly serverId: string;
  readonly serverName: string;
  readonly userKey: string;
  readonly expiresAtMs: number;
  readonly clientHost: string | undefined;
  readonly clientKind: string | undefined;
  readonly connectName: string | undefined;
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly token: string | undefined;
  /** The client's signature of `nonce`. If it is present, so is the nonce. */
  readonly signature: string | undefined;
  readonly nonce: string | undefined;
  /** Undefined without TLS. Chains are PEM texts, leaf first; only `verifiedChains` was verified by the server. */
  readonly tls:
    | {
        readonly certificates: readonly string[];
        readonly verifiedChains: readonly (readonly string[])[];
      }
    | undefined;
}

/**
 * Reads the JWT of a callout and checks its signature, form, audience and age. The JWT names its own signing key, so the signature does
 * not prove that a real server sent it. The NATS account in which `$SYS.REQ.USER.AUTH` arrives must guarantee that, by having no other
 * users. Throws `bad-jwt`.
 */
export function decodeAuthRequest(token: string, nowMs: number): AuthRequest {
  const claims = openClaims(token);
  const nats = fields(claims['nats']);
  const server = fields(nats['server_id']);
  const client = fields(nats['client_info']);
  const connect = fields(nats['connect_opts']);
  const serverId = text(server['id']) ?? '';
  const userKey = text(nats['user_nkey']) ?? '';
  if (nats['type'] !== 'authorization_request' || claims['aud'] !== requestAudience)
    throw new PkiError('bad-jwt', 'not an authorization request');
  if (serverId !== claims['iss']) throw new PkiError('bad-jwt', 'signed by another server');
  if (!isPublicNKey('user', userKey)) throw new PkiError('bad-jwt', 'no user key');
  const expiresAtMs = typeof claims['exp'] === 'number' ? claims['exp'] * 1000 : 0;
  // `exp` is in whole seconds and rounded down, so the second itself still counts, as in nats-io/jwt.
  if (nowMs >= expiresAtMs + 1000) throw new PkiError('bad-jwt', 'the request has expired');
  return {
    serverId,
    serverName: text(server['name']) ?? '',
    userKey,
    expiresAtMs,
    clientHost: text(client['host']),
    clientKind: text(client['kind']),
    connectName: text(connect['name']),
    user: text(connect['user']),
    password: text(connect['pass']),
    token: text(connect['auth_token']),
    signature: text(connect['sig']),
    nonce: text(client['nonce']),
    tls: nats['client_tls'] === undefined ? undefined : readTls(fields(nats['client_tls'])),
  };
}

type Fields = Readonly<Record<string, unknown>>;

interface Claims {
  readonly aud: string;
  readonly exp?: number;
  readonly name?: string;
  readonly sub: string;
  readonly nats: Fields;
}

function signClaims(issuer: NKey, nowMs: number, claims: Claims): string {
  requirePublic('account', issuer.publicKey);
  const { nats, ...rest } = claims;
  const standard = { ...rest, iat: Math.floor(nowMs / 1000), iss: issuer.publicKey };
  // nats-io/jwt makes the ID so: SHA-512/256 over the standard claims without the ID.
  const jti = toBase32(createHash('sha512-256').update(JSON.stringify(standard)).digest());
  const body = encodePart({ ...standard, jti, nats: { ...nats, version: claimsVersion } });
  const signed = `${header}.${body}`;
  return `${signed}.${signWithNKey(issuer, Buffer.from(signed)).toString('base64url')}`;
}

/** Returns a token's claims after verifying that its issuer, a server, signed it. */
function openClaims(token: string): Fields {
  if (token.length > tokenCharsMax) throw new PkiError('bad-jwt', 'token too long');
  const [head, body, signature, ...more] = token.split('.');
  if (head === undefined || body === undefined || signature === undefined || more.length > 0)
    throw new PkiError('bad-jwt', 'not a JWT');
  const { typ, alg } = decodePart(head);
  if (typ !== 'JWT' || alg !== 'ed25519-nkey') throw new PkiError('bad-jwt', 'unknown algorithm');
  const claims = decodePart(body);
  const issuer = text(claims['iss']) ?? '';
  const signed = Buffer.from(`${head}.${body}`);
  if (
    !isPublicNKey('server', issuer) ||
    !verifyWithNKey('server', issuer, signed, Buffer.from(signature, 'base64url'))
  )
    throw new PkiError('bad-jwt', 'wrong signature');
  return claims;
}

function readTls(tls: Fields): AuthRequest['tls'] {
  return {
    certificates: texts(tls['certs']),
    verifiedChains: list(tls['verified_chains']).map(texts),
  };
}

function rules(subjects: SubjectRules): Fields {
  const deny = subjects.deny ?? [];
  if (subjects.allow.length === 0) return { deny: ['>'] };
  return { allow: subjects.allow, ...(deny.length === 0 ? {} : { deny }) };
}

function requirePublic(kind: 'user' | 'server' | 'account', key: string): void {
  if (!isPublicNKey(kind, key)) throw new PkiError('bad-nkey', `not the key of a ${kind}`);
}

function encodePart(value: Fields): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

function decodePart(part: string): Fields {
  try {
    return fields(JSON.parse(Buffer.from(part, 'base64url').toString('utf8')));
  } catch (cause) {
    throw new PkiError('bad-jwt', 'not a JWT', { cause });
  }
}

function fields(value: unknown): Fields {
  if (!isRecord(value)) throw new PkiError('bad-jwt', 'a field is missing');
  return value;
}

function text(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

function list(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function texts(value: unknown): readonly string[] {
  return list(value).filter((item) => typeof item === 'string');
}
