/** The table of the daemon's settings, preceded by its parsers. Each parser converts a user's text, or throws if it is invalid. */
import { InvalidArgumentError } from 'commander';
import { durationIn } from '../domain/common/duration.ts';
import { limits } from '../domain/common/limits.ts';
import type { Labels } from '../domain/model/spec.ts';
import { didYouMean } from '../domain/common/nearest.ts';
import { isAccess } from '../domain/spec/labels/access.ts';
import { truthIn } from '../domain/common/truth.ts';
import { cliListenAddr, httpUrl } from './api-url.ts';
import { port, refused } from './option-values.ts';
import { defaultPorts } from '../domain/orchestration/network/swarm-ports.ts';

const logLevels = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

const unixUrl = (given: string): string => {
  const text = given.startsWith('/') ? `unix://${given}` : given;
  if (!/^unix:\/\/\/.+/.test(text)) throw refused('unix:///PATH', text);
  return text;
};
const apiUrl = (given: string): string => {
  const text = given.startsWith('/') ? `unix://${given}` : given;
  const isSocket = /^unix:\/\/\/.+/.test(text);
  const isAddress = /^tcp:\/\/(\[.+\]|[^:/]+):\d+$/.test(text) && URL.canParse(httpUrl(text));
  if (!isSocket && !isAddress) throw refused('unix:///PATH or tcp://ADDRESS:PORT', text);
  return text;
};
const absolutePath = (text: string): string => {
  if (!text.startsWith('/')) throw refused('an absolute path', text);
  return text;
};
const megabytes = (text: string): number => {
  const [, count] = /^([1-9]\d{0,5})(?: *MB?)?$/i.exec(text) ?? [];
  if (count === undefined) throw refused('1 to 999999 (MB)', text);
  return Number(count);
};
const days = (text: string): number => {
  const [, count] = /^(\d{1,5})(?: *d(?:ays?)?)?$/i.exec(text) ?? [];
  if (count === undefined) throw refused('0 to 99999 (days)', text);
  return Number(count);
};
const hostPort = (text: string): string => {
  if (!/^(\[.+\]|[^:]+):\d{1,5}$/.test(text)) throw refused('ADDRESS:PORT', text);
  return text;
};
/** Validates an OpenTelemetry collector's address, and appends the path that the specification defines for traces. */
export const collector = (text: string): string => {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const hasPassword = url !== undefined && `${url.username}${url.password}` !== '';
  if (url === undefined || !/^https?:$/.test(url.protocol) || hasPassword)
    // oxlint-disable-next-line regex/linear-time -- the input is the daemon's own setting, which is read once
    throw refused('http://HOST:PORT of a collector', text.replace(/\/\/.*@/, '//…@'));
  return `${text.replace(/\/$/, '')}/v1/traces`;
};
/** Validates a `KEY=VALUE` label, and removes the spaces around both parts and the quotes around the value. */
export const label = (text: string): string => {
  const [, name = '', value = ''] = /^([^=]+)=(.*)$/s.exec(text) ?? [];
  if (name.trim() === '') throw refused('KEY=VALUE', text);
  return `${name.trim()}=${bare(value)}`;
};
const access = (given: string): string => {
  const text = /^privileged$/i.test(given) ? 'privileged' : given;
  if (!isAccess(text)) throw refused('/dev/PATH or privileged', text);
  return text;
};
const truth = (text: string): boolean => {
  const value = truthIn(text);
  if (value === undefined) throw refused('true or false', text);
  return value;
};
const durationMsMax = limits.engineGraceMsMax;
const duration = (text: string): number => {
  const ms = durationIn(text);
  if (ms === undefined || ms > durationMsMax)
    throw refused('a duration up to 24h, such as 90s or 5m', text);
  return ms;
};
const level = (text: string): string => {
  const found = logLevels.find((one) => one === text.toLowerCase());
  if (found !== undefined) return found;
  throw new InvalidArgumentError(
    `unknown level "${text}". Allowed choices are ${logLevels.join(', ')}${didYouMean(text, logLevels)}.`,
  );
};
/** Returns the parser of a repeatable flag. It splits a value at commas, and appends the items to those of earlier occurrences. */
const list =
  (item: (text: string) => string, comma = /,/) =>
  (text: string, before: readonly string[] | undefined): readonly string[] => [
    ...(before ?? []),
    ...text.split(comma).map((part) => item(bare(part))),
  ];
/** Separates labels; other commas belong to a value. */
const labelComma = /,(?=[^,=]+=)/;

/** Removes what surrounds values in files: spaces, line breaks of Windows, quotes. */
export const bare = (text: string): string => text.trim().replace(/^(["'])(.*)\1$/s, '$2');

/** The definition of one daemon setting. `fallback` is its default, and `parse` validates and converts the user's text. */
export interface Setting<T = unknown> {
  readonly flag: string;
  readonly help: string;
  readonly fallback: T;
  /** The fallback as users would write it. */
  readonly shown?: string;
  readonly parse?: (text: string, before?: never) => T;
  readonly choices?: readonly string[];
}
const setting = <T>(row: Setting<T>): Setting<T> => row;

/** Flag, environment variable (NATSWARM_<FLAG>) and key of the file (the flag's name) of every setting. */
export const settings = {
  hosts: setting({
    flag: 'host <URL>',
    help: 'Docker API listen address: unix:///PATH or tcp://ADDRESS:PORT (repeatable)',
    fallback: ['unix:///run/natswarm.sock'],
    parse: list(apiUrl),
  }),
  tlsDir: setting({
    flag: 'tls-dir <DIR>',
    help: 'directory containing ca.pem, cert.pem and key.pem for the API over TCP (see `natswarm api-certificates`)',
    fallback: '',
    parse: absolutePath,
  }),
  insecureTcp: setting({
    flag: 'insecure-tcp [BOOL]',
    help: 'serve the API over TCP without TLS; gives root access to anyone who can connect',
    fallback: false,
    parse: truth,
  }),
  engineSocket: setting({
    flag: 'engine <unix:///PATH>',
    help: 'Docker Engine socket',
    fallback: 'unix:///run/docker.sock',
    parse: unixUrl,
  }),
  stateDir: setting({
    flag: 'state-dir <DIR>',
    help: 'directory for certificates, keys and cluster state',
    fallback: '/var/lib/natswarm',
    parse: absolutePath,
  }),
  runDir: setting({
    flag: 'run-dir <DIR>',
    help: 'directory for runtime files',
    fallback: '/run/natswarm',
    parse: absolutePath,
  }),
  listenAddr: setting({
    flag: 'listen-addr <ADDR:PORT>',
    help: 'default listen address for `swarm init`',
    fallback: cliListenAddr,
    parse: hostPort,
  }),
  advertiseAddr: setting({
    flag: 'advertise-addr <ADDR|IFACE>',
    help: 'default advertised address for `swarm init`',
    fallback: '',
  }),
  labels: setting({
    flag: 'label <KEY=VALUE>',
    help: 'node label to apply when joining a swarm (repeatable)',
    fallback: [],
    parse: list(label, labelComma),
  }),
  allowed: setting({
    flag: 'allow <ACCESS>',
    help: 'allow tasks on this node to use a device (/dev/dri) or "privileged" mode (repeatable)',
    fallback: [],
    parse: list(access),
  }),
  busPort: setting({
    flag: 'bus-port <PORT>',
    help: 'NATS bus port',
    fallback: defaultPorts.bus,
    parse: port,
  }),
  routePort: setting({
    flag: 'route-port <PORT>',
    help: 'port for NATS routes between managers',
    fallback: defaultPorts.route,
    parse: port,
  }),
  imagePort: setting({
    flag: 'image-port <PORT>',
    help: 'port for node-to-node image distribution; 0 disables it',
    fallback: defaultPorts.images,
    parse: (text) => (text === '0' ? 0 : port(text)),
  }),
  imageMbPerS: setting({
    flag: 'image-rate <MB>',
    help: 'maximum image upload rate, in MB/s',
    fallback: 0,
    shown: 'no limit',
    parse: megabytes,
  }),
  wsPort: setting({
    flag: 'ws-port <PORT>',
    help: 'WebSocket port for browser bus clients',
    fallback: 0,
    shown: 'none',
    parse: port,
  }),
  metricsAddr: setting({
    flag: 'metrics-addr <ADDRESS:PORT>',
    help: 'listen address for Prometheus metrics (HTTP, unauthenticated)',
    fallback: '',
    shown: 'none',
    parse: hostPort,
  }),
  serviceMetrics: setting({
    flag: 'service-metrics [BOOL]',
    help: 'add the CPU and memory usage of each service on this node to the Prometheus metrics',
    fallback: false,
    parse: truth,
  }),
  traceEndpoint: setting({
    flag: 'trace-endpoint <URL>',
    help: 'OTLP/HTTP endpoint for traces, such as http://collector:4318',
    fallback: '',
    shown: 'none',
    parse: collector,
  }),
  dashboardAddr: setting({
    flag: 'dashboard <ADDRESS:PORT>',
    help: 'listen address for the read-only dashboard; non-loopback addresses require --tls-dir',
    fallback: '',
    shown: 'none',
    parse: hostPort,
  }),
  natsServer: setting({
    flag: 'nats-server <FILE>',
    help: 'path to the nats-server binary',
    fallback: undefined,
  }),
  fastElections: setting({
    flag: 'fast-elections [BOOL]',
    help: 'force an early election when the state log loses its leader; false waits for nats-server (4s to 9s)',
    fallback: true,
    parse: truth,
  }),
  preferOfflineImage: setting({
    flag: 'prefer-offline-image [BOOL]',
    help: 'do not pull images that are already present',
    fallback: false,
    parse: truth,
  }),
  engineGraceMs: setting({
    flag: 'engine-grace <DURATION>',
    help: 'how long to wait for an unresponsive Docker Engine before rescheduling tasks',
    fallback: 60_000,
    shown: '1m',
    parse: duration,
  }),
  registryRetryMs: setting({
    flag: 'registry-retry <DURATION>',
    help: 'how long to use local images before retrying an unreachable registry',
    fallback: 300_000,
    shown: '5m',
    parse: duration,
  }),
  eventsKeptMb: setting({
    flag: 'events-kept-mb <MB>',
    help: 'disk space for the event history on each manager, for `natswarm events` and `natswarm audit`',
    fallback: 256,
    parse: megabytes,
  }),
  eventsKeptDays: setting({
    flag: 'events-kept-days <DAYS>',
    help: 'event retention in days; 0 for no limit',
    fallback: 0,
    parse: days,
  }),
  logLevel: setting({
    flag: 'log-level <LEVEL>',
    help: 'minimum log level',
    fallback: 'info',
    choices: logLevels,
    parse: level,
  }),
};

/** The parsed value of each setting. */
export type Values = {
  readonly [Key in keyof typeof settings]: (typeof settings)[Key]['fallback'];
};

/** The daemon's settings, validated once and frozen. Precedence: flag, environment, file, default. */
export interface Config extends Omit<Values, 'labels' | 'natsServer'> {
  readonly labels: Labels;
  /** A path, or a name that is looked up in PATH. */
  readonly natsServer: string;
  /** The highest feature level that this natswarm supports. */
  readonly featureLevel: number;
  /** Variables of the environment that look like settings. */
  readonly unknownVariables: readonly string[];
}
