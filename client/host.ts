import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import type { Agent } from 'node:http';
import { connect as connectPlain, type Socket } from 'node:net';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import type { Command } from 'commander';
import { errorText } from '../domain/common/errors.ts';
import { shellWord } from '../domain/common/shell.ts';
import { parseJson } from '../lib/parse-json.ts';
import { isSsh } from './ssh-address.ts';
import type { VersionCheck } from './version-check.ts';

export interface DaemonHost {
  /** `unix:///PATH`, `tcp://ADDRESS:PORT` or `ssh://[USER@]HOST[:PORT][/PATH]`. */
  readonly url: string;
  /** Where the address comes from, for messages. */
  readonly from: string;
  /** Set only for a Docker context. A `guessed` address may be a plain local engine, in which case the default socket is used. */
  readonly dockerContext?: 'guessed' | 'definite';
  /** Set for a Docker Engine. Requests then carry an API version, because an engine otherwise responds in its newest format. */
  readonly isEngine?: true;
  readonly tls?: Tls;
  /** The local socket that leads to the daemon over SSH. */
  readonly tunnel?: string;
  /** Keeps connections to the tunnel open for further requests. */
  readonly pool?: Agent | undefined;
  /** Rejects requests to an outdated swarm. If it is absent, any version is accepted. */
  readonly versionCheck?: VersionCheck;
}
interface Tls {
  /** Contains `ca.pem`, `cert.pem` and `key.pem`, as far as they are needed. */
  readonly dir: string;
  readonly isUnchecked?: boolean;
}
type Env = Readonly<Record<string, string | undefined>>;

export const defaultSocket = '/run/natswarm.sock';
export const defaultHost = `unix://${defaultSocket}`;
/** The daemon that is used if nothing selects another. */
export const localHost: DaemonHost = { url: defaultHost, from: 'the default' };

/** The `--host` flag of every command that sends requests to a daemon. */
export const hostFlag = [
  '-H, --host <URL>',
  'daemon to connect to: unix:///PATH, tcp://ADDRESS:PORT or ssh://[USER@]HOST',
] as const;

/** Adds a subcommand that has the `--host` flag. */
export const daemonCommand = (parent: Command, name: string, description: string): Command =>
  parent
    .command(name)
    .description(description)
    .option(...hostFlag);

/** Returns the daemon's address from the first that is set: the flag, `NATSWARM_HOST`, `DOCKER_HOST`, the Docker context, the default. */
export function hostFrom(flag: string | undefined, env: Env = process.env): DaemonHost {
  const given = flag?.trim() ?? '';
  if (given !== '') return withTls({ url: urlOf(given), from: '--host' }, env);
  // NATSWARM_HOST is also the daemon's own setting, so it may list several addresses.
  const natswarmHosts = (env['NATSWARM_HOST'] ?? '').split(',').map((url) => url.trim());
  // An address that is not TCP, such as the unix socket, is preferred.
  const natswarmUrl =
    natswarmHosts.find((url) => !url.startsWith('tcp:') && url !== '') ??
    natswarmHosts.find(Boolean);
  if (natswarmUrl !== undefined)
    return withTls({ url: urlOf(natswarmUrl), from: 'NATSWARM_HOST' }, env);
  const dockerUrl = env['DOCKER_HOST']?.trim() ?? '';
  if (dockerUrl !== '') return withTls({ url: urlOf(dockerUrl), from: 'DOCKER_HOST' }, env);
  return contextHost(env) ?? localHost;
}

const urlOf = (text: string): string => (text.startsWith('/') ? `unix://${text}` : text);

const dockerDir = (env: Env): string => env['DOCKER_CONFIG'] || join(homedir(), '.docker');

/** Adds TLS settings to a `tcp:` host. Interprets `DOCKER_TLS`, `DOCKER_TLS_VERIFY` and `DOCKER_CERT_PATH` as the docker CLI does. */
function withTls(host: DaemonHost, env: Env): DaemonHost {
  const isChecked = (env['DOCKER_TLS_VERIFY'] ?? '') !== '';
  if (!host.url.startsWith('tcp:') || (!isChecked && (env['DOCKER_TLS'] ?? '') === '')) return host;
  const dir = env['DOCKER_CERT_PATH'] || dockerDir(env);
  return { ...host, tls: { dir, isUnchecked: !isChecked } };
}

function readJson(file: string): unknown {
  try {
    return existsSync(file) ? parseJson(readFileSync(file, 'utf8')) : undefined;
  } catch (error) {
    throw new Error(`${file}: ${errorText(error)}`, { cause: error });
  }
}

interface Context {
  readonly Name?: string;
  readonly Endpoints?: { readonly docker?: { Host?: string; SkipTLSVerify?: boolean } };
}

const contextsDir = (env: Env): string => join(dockerDir(env), 'contexts', 'meta');
const readContext = (env: Env, id: string): Context | undefined =>
  readJson(join(contextsDir(env), id, 'meta.json')) as Context | undefined;

/** Reports whether the address is natswarm's default socket on a server, reached over SSH. */
export const isRemoteDaemon = (url: string): boolean => isSsh(url) && url.endsWith(defaultSocket);

/**
 * Returns a hint that lists the Docker contexts that reach natswarm over SSH, or undefined if there are none. Users need it because
 * Docker Desktop switches the current context when it starts or quits.
 */
export function contextAdvice(env: Env = process.env): string | undefined {
  try {
    const commands = readdirSync(contextsDir(env)).flatMap((id) => {
      const { Name = '', Endpoints } = readContext(env, id) ?? {};
      const url = Endpoints?.docker?.Host ?? '';
      return isRemoteDaemon(url) ? `"docker context use ${shellWord(Name)}"` : [];
    });
    if (commands.length === 0) return undefined;
    return `The current Docker context leads to this machine. To use your swarm, run ${commands.toSorted().join(' or ')}.`;
  } catch {
    // the advice must not hide the error that it explains
    return undefined;
  }
}

/** Returns the address in the current Docker context, or undefined for the default context. */
function contextHost(env: Env): DaemonHost | undefined {
  const dir = dockerDir(env);
  const config = readJson(join(dir, 'config.json')) as
    | { readonly currentContext?: string }
    | undefined;
  const name = env['DOCKER_CONTEXT'] || config?.currentContext || 'default';
  if (name === 'default') return undefined;
  // The docker CLI names a context's folders after the SHA-256 of its name.
  const id = createHash('sha256').update(name).digest('hex');
  const meta = readContext(env, id);
  const { Host: url, SkipTLSVerify: isUnchecked = false } = meta?.Endpoints?.docker ?? {};
  if (!url)
    throw new Error(
      `context "${name}": context not found; run "docker context ls" to list contexts`,
    );
  const tlsDir = join(dir, 'contexts', 'tls', id, 'docker');
  const tls = existsSync(tlsDir) || isUnchecked ? { tls: { dir: tlsDir, isUnchecked } } : {};
  // A local socket in the current context may just be this machine's Docker Engine. `DOCKER_CONTEXT` is an explicit choice.
  const isGuess = url.startsWith('unix:') && !env['DOCKER_CONTEXT'];
  return {
    url,
    from: `docker’s context "${name}"`,
    dockerContext: isGuess ? 'guessed' : 'definite',
    ...tls,
  };
}

/** Connects to the daemon, for `createConnection` of Node's requests. Throws for an address of another kind. */
export function connectTo({ url, from, tls, tunnel }: DaemonHost): Socket {
  if (tunnel !== undefined) return connectPlain({ path: tunnel });
  if (url.startsWith('unix:///')) return connectPlain({ path: url.slice('unix://'.length) });
  const [, bracketed, name, port] = /^tcp:\/\/(?:\[(.+)\]|([^:/]+)):(\d+)\/?$/.exec(url) ?? [];
  const host = bracketed ?? name;
  if (host === undefined || port === undefined)
    throw new Error(
      `"${url}" (${from}) is not a supported daemon address: use --host unix:///PATH, tcp://ADDRESS:PORT or ssh://[USER@]HOST`,
    );
  if (tls === undefined) return connectPlain({ host, port: Number(port), allowHalfOpen: true });
  const file = (kind: string): object => {
    const path = join(tls.dir, `${kind}.pem`);
    return existsSync(path) ? { [kind]: readFileSync(path) } : {};
  };
  return connectTls({
    host,
    port: Number(port),
    // SNI takes only host names, not IP addresses.
    ...(/[a-z]/i.test(host) && !host.includes(':') && { servername: host }),
    rejectUnauthorized: tls.isUnchecked !== true,
    ...file('ca'),
    ...file('cert'),
    ...file('key'),
  });
}
