/**
 * Parses the labels that define a service's routes in the HTTPS proxy. `natswarm.http.OPTION` configures the main route, and
 * `natswarm.http.NAME.OPTION` a further, named route. The values end up in Traefik's rules, so only few characters are allowed.
 *
 * The entry points are at the end of the file: `checkHttpLabels` validates a new spec, and `httpRoutesOf` reads a stored one.
 */
import { durationWithin } from '../../common/duration.ts';
import { entryIn } from '../../common/maps.ts';
import type { RouteOptions } from '../../model/proxy.ts';
import type { Labels } from '../../model/spec.ts';
import { blockText, ipBlock } from '../../common/ip.ts';
import { compact } from '../../common/compact.ts';
import { invalid } from '../faults.ts';
import { quote } from '../go-text.ts';
import { itemsOf, labelOf } from './read.ts';
import { pathForm, pathIn, probeForm, probeIn } from '../url-path.ts';

export const httpLabels = {
  host: 'natswarm.http.host',
  port: 'natswarm.http.port',
  path: 'natswarm.http.path',
  certificate: 'natswarm.http.certificate',
  expose: 'natswarm.http.expose',
  auth: 'natswarm.http.auth',
  allow: 'natswarm.http.allow',
  redirectFrom: 'natswarm.http.redirect-from',
  hsts: 'natswarm.http.hsts',
  compress: 'natswarm.http.compress',
  stripPrefix: 'natswarm.http.strip-prefix',
  scheme: 'natswarm.http.scheme',
  sticky: 'natswarm.http.sticky',
  probe: 'natswarm.http.probe',
} as const;
type Option = keyof typeof httpLabels;

export interface HttpRoute {
  /** NAME in `natswarm.http.NAME.host`; '' for the main route. */
  readonly name: string;
  readonly hosts: readonly string[];
  /** The path prefix, decoded and without a trailing slash; '' for all paths. */
  readonly path: string;
  /** The container port; undefined if it is detected automatically. */
  readonly port: number | undefined;
  /** The name of the secret with the route's TLS certificate. */
  readonly secret: string | undefined;
  /** The name of the secret with the htpasswd file for basic authentication. */
  readonly auth: string | undefined;
  /** The path of its probe, or `none`. */
  readonly probe: string | undefined;
  readonly options: RouteOptions;
}

const prefix = 'natswarm.http.';
const most = { hosts: 100, routes: 20, networks: 100 } as const;
const hostForm = /^(?=.{1,253}$)(?:(?!-)[a-z\d-]{1,63}(?<!-)\.)*[a-z][a-z\d-]{0,62}(?<!-)$/;
/** Matches the label of a named route, and captures NAME and OPTION. `expose` belongs to the service, not to a route. */
const namedForm = /^natswarm\.http\.([a-z\d][a-z\d_-]{0,31})\.(?!expose$)([a-z-]+)$/;
/** The options that a named route does not inherit from the main route. It inherits all others. */
const notInherited: readonly Option[] = ['path', 'stripPrefix', 'redirectFrom', 'certificate'];
const yearMs = 365 * 86_400_000;

/**
 * Returns the label that sets an option of a route.
 * @param name the route's name; '' for the main route
 */
export const routeLabel = (name: string, option: Option): string =>
  httpLabels[option].replace(prefix, name ? `${prefix}${name}.` : prefix);

/** Returns all valid labels of the named route that a label belongs to, or undefined if the label names no route. */
export function labelsOfSameRoute(label: string): readonly string[] | undefined {
  const name = namedForm.exec(label.toLowerCase())?.[1];
  return name
    ? (Object.keys(httpLabels) as Option[]).map((one) => routeLabel(name, one))
    : undefined;
}

/** Removes the route's name from a label: `natswarm.http.admin.auth` becomes `natswarm.http.auth`. */
export const withoutRouteName = (label: string): string => label.replace(namedForm, `${prefix}$2`);

export const httpLabelsIn = (labels: Labels): readonly string[] =>
  Object.keys(labels).filter((label) => label.startsWith(prefix));

const portIn = (text: string): number | undefined =>
  /^[1-9]\d*$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;

/** Returns the valid ports in `natswarm.http.expose`, which stands for Compose's `expose`. */
export const exposedIn = (labels: Labels): readonly number[] =>
  itemsOf(labels, httpLabels.expose).flatMap((text) => portIn(text) ?? []);

/** Normalizes addresses and CIDRs to one spelling. Returns undefined if one is invalid, or if there are too many. */
export function networksIn(words: readonly string[]): readonly string[] | undefined {
  const blocks = words.flatMap(
    (word) => ipBlock(word) ?? ipBlock(`${word}/${word.includes(':') ? 128 : 32}`) ?? [],
  );
  const isValid = blocks.length === words.length && blocks.length <= most.networks;
  return isValid ? blocks.map(blockText) : undefined;
}
export const networksForm = `up to ${most.networks} IP addresses or CIDRs, such as 192.0.2.0/24`;

function hostsIn(text: string, label: string): readonly string[] {
  const words = text.toLowerCase().split(/[\s,]+/);
  const hosts = [...new Set(words.map((name) => name.replace(/\.$/, '')))];
  const wrong = hosts.find((name) => !hostForm.test(name));
  if (wrong !== undefined)
    throw invalid(
      `label ${label}: ${quote(wrong.slice(0, 100))} is not a hostname such as shop.example.org; use no scheme, port or wildcard, and Punycode for international names`,
    );
  if (hosts.length > most.hosts)
    throw invalid(`label ${label} has more than ${most.hosts} hostnames`);
  return hosts;
}

/** The syntax of an option's value. */
interface Form<T> {
  /** Returns the value, or undefined if the text is invalid. */
  readonly parse: (text: string, label: string) => T | undefined;
  /** Describes a valid value, for the error message. */
  readonly expected: string;
}

const oneOf = <Word extends string>(...words: readonly Word[]): Form<Word> => ({
  parse: (text) => words.find((word) => word === text),
  expected: words.join(' or '),
});

const forms = {
  // `hostsIn` throws its own errors, so it needs no description.
  hosts: { parse: hostsIn, expected: '' },
  port: { parse: portIn, expected: 'a container port from 1 to 65535' },
  path: { parse: pathIn, expected: pathForm },
  secret: {
    parse: (text: string) => /^[\w.-]{1,64}$/.exec(text)?.[0],
    expected: 'the name of a secret',
  },
  networks: { parse: (text: string) => networksIn(text.split(/[\s,]+/)), expected: networksForm },
  hsts: {
    parse: (text: string) => (text === 'true' ? yearMs : durationWithin(text, 0, 2 * yearMs)),
    expected: 'true, false or a duration of up to two years, such as 180d',
  },
  probe: { parse: (text: string) => (text === 'none' ? text : probeIn(text)), expected: probeForm },
  flag: oneOf('true', 'false'),
} as const;

/** Returns the label from which a route gets an option: its own, or else the main route's if the option is inherited. */
function effectiveLabel(labels: Labels, routeName: string, option: Option): string {
  const ownLabel = routeLabel(routeName, option);
  const isInherited = !Object.hasOwn(labels, ownLabel) && !notInherited.includes(option);
  return isInherited ? httpLabels[option] : ownLabel;
}

/**
 * Parses the route with this name. Returns no route if it has no host. With `redirect-from`, it returns a second route, which redirects
 * those hostnames to the first host.
 */
function routesNamed(labels: Labels, name: string): readonly HttpRoute[] {
  /** Reads an option, and throws if it is invalid. Returns undefined if it is absent, or has the value `offText`. */
  const read = <T>(
    option: Option,
    { parse, expected }: Form<T>,
    offText?: string,
  ): T | undefined => {
    const label = effectiveLabel(labels, name, option);
    const text = labelOf(labels, label);
    if (text === undefined || text === offText) return undefined;
    const value = parse(text, label);
    if (value === undefined) throw invalid(`label ${label} must be ${expected}`);
    return value;
  };
  const readFlag = (option: Option): true | undefined =>
    read(option, forms.flag) === 'true' ? true : undefined;

  const hosts = read('host', forms.hosts);
  if (hosts === undefined) return [];
  const path = read('path', forms.path) ?? '';
  const scheme = read('scheme', oneOf('http', 'https', 'h2c'));
  const hstsMs = read('hsts', forms.hsts, 'false');
  const hsts = compact({ hstsS: hstsMs && Math.ceil(hstsMs / 1_000) });
  const route: HttpRoute = {
    name,
    hosts,
    path,
    port: read('port', forms.port) ?? (scheme === 'https' ? 443 : undefined),
    secret: read('certificate', forms.secret),
    auth: read('auth', forms.secret, 'none'),
    probe: read('probe', forms.probe),
    options: compact({
      ...hsts,
      allow: read('allow', forms.networks, 'all'),
      compresses: readFlag('compress'),
      stripsPrefix: readFlag('stripPrefix'),
      isSticky: readFlag('sticky'),
      scheme: scheme === 'http' ? undefined : scheme,
    }),
  };
  const redirectedHosts = read('redirectFrom', forms.hosts);
  if (redirectedHosts === undefined) return [route];
  const options = { ...hsts, redirectTo: hosts[0] as string };
  return [route, { ...route, hosts: redirectedHosts, auth: undefined, options }];
}

/** Parses a service's routes, and throws for invalid labels. Returns undefined for a service without routes. */
export function checkHttpLabels(labels: Labels): readonly HttpRoute[] | undefined {
  const names = routeNamesIn(labels);
  if (names.length > most.routes) throw invalid(`a service can have at most ${most.routes} routes`);
  const routes = names.flatMap((name) => routesNamed(labels, name));
  checkDistinctRoutes(routes);
  const hasInvalidPort = exposedIn(labels).length < itemsOf(labels, httpLabels.expose).length;
  if (hasInvalidPort)
    throw invalid(`label ${httpLabels.expose} must be container ports, separated by commas`);
  return routes.length > 0 ? routes : undefined;
}

/** Returns the sorted names of the routes for which the labels set any option. The main route's name is ''. */
function routeNamesIn(labels: Labels): readonly string[] {
  const genericLabels: readonly string[] = Object.values(httpLabels);
  const optionLabels = httpLabelsIn(labels).filter((label) =>
    genericLabels.includes(withoutRouteName(label)),
  );
  const names = new Set(optionLabels.map((label) => namedForm.exec(label)?.[1] ?? ''));
  return [...names].sort();
}

/** Throws if two routes claim the same hostname and path. */
function checkDistinctRoutes(routes: readonly HttpRoute[]): void {
  const claims = new Set<string>();
  for (const claim of routes.flatMap(({ hosts, path }) => hosts.map((host) => host + path))) {
    if (claims.has(claim))
      throw invalid(`the labels have two routes for ${claim}; give each its own host or path`);
    claims.add(claim);
  }
}

/** Caches the parsed routes, because each change of a route reads the labels of all services with routes. */
const routesByLabels = new WeakMap<Labels, readonly HttpRoute[]>();

/** Returns a service's routes, or undefined if it has none. Invalid labels, which earlier versions may have stored, give no routes. */
export function httpRoutesOf(labels: Labels | null | undefined): readonly HttpRoute[] | undefined {
  if (!labels || httpLabelsIn(labels).length === 0) return undefined;
  const routes = entryIn(routesByLabels, labels, () => {
    try {
      return checkHttpLabels(labels) ?? [];
    } catch {
      return [];
    }
  });
  return routes.length > 0 ? routes : undefined;
}
