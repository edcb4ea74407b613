/** The routes of the HTTPS proxy. These values end up in Traefik's rules, so their character sets are narrow. */
import { entryIn } from '../maps.ts';
import type { Labels } from '../model/spec.ts';
import { invalid } from './faults.ts';
import { quote } from './go-text.ts';
import { labelOf } from './labels.ts';

export const httpLabels = {
  host: 'natswarm.http.host',
  port: 'natswarm.http.port',
  path: 'natswarm.http.path',
  certificate: 'natswarm.http.certificate',
} as const;

export interface HttpSettings {
  readonly hosts: readonly string[];
  readonly port: number;
  /** Without a trailing slash; '' for all paths. */
  readonly path: string;
  readonly secret: string | undefined;
}

const hostsMax = 100;
const hostForm = /^(?=.{1,253}$)(?:(?!-)[a-z\d-]{1,63}(?<!-)\.)*[a-z][a-z\d-]{0,62}(?<!-)$/;
const pathForm = /^(?=.{0,200}$)(?:\/(?!\.\.?(?:\/|$))[\w.~-]+)*$/;

/** Returns the error's text for invalid labels. */
function parse(labels: Labels): HttpSettings | string | undefined {
  const [host, port = '80', prefix = '', secret] = Object.values(httpLabels).map((name) =>
    labelOf(labels, name),
  );
  if (host === undefined) return undefined;
  const hosts = [
    ...new Set(
      host
        .toLowerCase()
        .split(/[\s,]+/)
        .map((name) => name.replace(/\.$/, '')),
    ),
  ];
  const path = prefix.replace(/\/$/, '');
  const wrong = hosts.find((name) => !hostForm.test(name));
  if (wrong !== undefined)
    return `${httpLabels.host}: ${quote(wrong.slice(0, 100))} is not a hostname such as shop.example.org; use no scheme, port or wildcard, and Punycode for international names`;
  if (hosts.length > hostsMax) return `${httpLabels.host} has more than ${hostsMax} hostnames`;
  if (!/^[1-9]\d*$/.test(port) || Number(port) > 65_535)
    return `${httpLabels.port} must be a container port from 1 to 65535`;
  if (!pathForm.test(path))
    return `${httpLabels.path} must be a path prefix such as /api, of up to 200 letters, digits and "/._~-"`;
  if (secret !== undefined && !/^[\w.-]{1,64}$/.test(secret))
    return `${httpLabels.certificate} must be the name of a secret`;
  return { hosts, port: Number(port), path, secret };
}

/** Each change of a route reads the labels of all services with routes. */
const known = new WeakMap<Labels, ReturnType<typeof parse>>();

/** Undefined for a service without routes. Ignores invalid labels, which earlier versions may have stored. */
export function httpSettingsOf(labels: Labels | undefined): HttpSettings | undefined {
  if (typeof labels?.[httpLabels.host] !== 'string') return undefined;
  const parsed = entryIn(known, labels, () => parse(labels));
  return typeof parsed === 'string' ? undefined : parsed;
}

export function checkHttpLabels(labels: Labels): HttpSettings | undefined {
  const parsed = parse(labels);
  if (typeof parsed === 'string') throw invalid(`label ${parsed}`);
  return parsed;
}
