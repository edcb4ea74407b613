/**
 * Builds Traefik's dynamic configuration. Traefik expands it as a template, so it holds only validated text.
 * A site is a hostname with its routes. A route is "held" while it has no ready task, and its requests wait for one. `maySleep` is set
 * on held routes and those of services that scale to zero. `drainS` is how long a stopping task may take to finish its requests.
 *
 * In Traefik, a router matches a request, passes it through a chain of middlewares, and hands it to a service. The service lists the
 * backends, and its transport says how to connect to them. `traefikConfig` is the entry point, and `addRoute` adds these for one route.
 */
import type { FrontSettings, Site, SiteRoute } from '../model/proxy.ts';
import { textDigest } from '../orchestration/network/table-digest.ts';
import { delimiters } from '../spec/url-path.ts';

const challengeDir = '/.well-known/acme-challenge/';
/** A regular expression for the path of an ACME challenge, which captures the token. */
export const challengePath = '^/\\.well-known/acme-challenge/([A-Za-z0-9_-]{1,256})$';

/** An internal route on which Traefik reports the version of its loaded configuration, to requests from inside the proxy's container. */
export const versionRoute = { host: 'version.natswarm.invalid', header: 'x-version' } as const;

/** The most requests that may wait for a task of one route in one proxy. */
const heldRequestsMax = 1_000;

/**
 * Returns the dynamic configuration for these sites as JSON, which is valid YAML.
 * @param responder `ADDRESS:PORT` of the server for ACME challenges
 */
export function traefikConfig(
  sites: readonly Site[],
  front: FrontSettings,
  responder: string,
  version: number,
): string {
  const customResponseHeaders = { [versionRoute.header]: String(version) };
  const http: Http = {
    routers: { ...ownRouters(front), ...challengeRouters(sites) },
    services: { acme: serviceOf('', { path: '', backends: [responder], maySleep: false }, 'kept') },
    serversTransports: { kept: reusingTransport, held: freshTransport },
    middlewares: { ...sharedMiddlewares, version: { headers: { customResponseHeaders } } },
  };
  for (const { host, routes } of sites) {
    const name = host.replaceAll('.', '_');
    if (routes.length > 1 && routes.some(isRestricted))
      Object.assign(http.routers, onBoth(`${name}-dots`, dotSegments(host)));
    for (const [i, route] of routes.entries()) addRoute(http, `${name}-${i}`, host, route, front);
  }
  const keys = new Map(sites.flatMap(({ tls }) => (tls ? [[tls.chainPem, tls.keyPem]] : [])));
  const certificates = Array.from(keys, ([certFile, keyFile]) => ({ certFile, keyFile }));
  return JSON.stringify({
    http,
    ...(certificates.length > 0 && { tls: { certificates } }),
  });
}

/**
 * The default transport, which keeps idle connections.
 * Traefik retries only requests that it has not sent. With the short timeouts it avoids a lost node before any leader has noticed.
 * Idle connections also close before the keep-alive timeouts of common servers.
 */
const reusingTransport = {
  maxIdleConnsPerHost: 200,
  forwardingTimeouts: { dialTimeout: '500ms', idleConnTimeout: '1s' },
};
/** The transport for held and draining routes. It reuses no connection, because a virtual IP may still lead to the task that stops. */
const freshTransport = { maxIdleConnsPerHost: -1, forwardingTimeouts: { dialTimeout: '300ms' } };

/**
 * Reports whether the route's tasks may speak HTTP/2. An HTTP/2 response can arrive before Traefik has noted that the request was sent.
 * The retry middleware then discards the response, and the visitor gets an empty 200. So such routes have no retries. Their requests wait
 * for a task through a long connection timeout instead.
 */
const mayUseHttp2 = ({ scheme }: SiteRoute): boolean => scheme !== undefined;

const reusesNoConnections = ({ isHeld, drainS }: SiteRoute): boolean =>
  isHeld ?? drainS !== undefined;

function http2TransportOf(route: SiteRoute): object {
  const { maySleep, drainS = 0 } = route;
  // The kernel doubles its pauses between connection attempts. 75 s includes the attempt that it makes after about a minute.
  const dialTimeout = `${maySleep ? 75 + 2 * drainS : 4}s`;
  return {
    ...(reusesNoConnections(route) ? freshTransport : reusingTransport),
    // HTTP/2 keeps its connections in any case, and a drain waits for them
    forwardingTimeouts: { ...reusingTransport.forwardingTimeouts, dialTimeout },
    // no CA issues certificates for the addresses of tasks
    insecureSkipVerify: true,
  };
}

/**
 * Returns the backends to configure. A held HTTP/2 route gets only the first backend, because without retries it cannot try a second port.
 * `guardedBackends` replaces `backends` on routes with options, so that an older proxy which ignores the options serves nothing.
 */
function backendsIn(route: SiteRoute): readonly string[] {
  const all = route.guardedBackends ?? route.backends;
  return mayUseHttp2(route) && route.isHeld ? all.slice(0, 1) : all;
}

/** Returns the backends whose connection refusals the proxy's node must hide from Traefik, so that requests wait for them. */
export const awaitedBackends = (sites: readonly Site[]): readonly string[] =>
  [
    ...new Set(
      sites.flatMap(({ routes }) =>
        routes.filter((one) => mayUseHttp2(one) && one.maySleep).flatMap(backendsIn),
      ),
    ),
  ].sort();

/**
 * Returns the retry middleware with which a request waits for a task. Its pauses add up to a minute, plus the time for which the previous
 * task may drain. The option `timeout` is no alternative, because it can end a request with an empty 200.
 */
const waitMiddleware = (drainS: number): object => ({
  retry: { attempts: Math.ceil((60 + drainS) * 1.4), initialInterval: '500ms' },
});

const sharedMiddlewares = {
  redirect: { redirectScheme: { scheme: 'https', permanent: true } },
  retry: { retry: { attempts: 10, initialInterval: '20ms' } },
  wait: waitMiddleware(0),
  bound: { inFlightReq: { amount: heldRequestsMax } },
  forbid: { ipAllowList: { sourceRange: ['255.255.255.255'] } },
  compress: { compress: { excludedContentTypes: ['text/event-stream'] } },
};

/** Router priorities; the highest match wins. A route adds its path's length to `routes`, and `own` is for natswarm's internal routers. */
const priorities = { fallback: 1, health: 2, routes: 10, own: 10_000 } as const;

type Named = Record<string, object>;
interface Http {
  readonly routers: Named;
  readonly services: Named;
  readonly middlewares: Named;
  readonly serversTransports: Named;
}

/** Patterns for what some applications treat as a slash, and for a segment's `;parameters`, which some applications drop. */
const slash = '(/|\\\\|%2f|%5c)';
const parameters = '((;|%3b)[^/]*)?';

const isRestricted = ({ allow, users }: SiteRoute): boolean => (allow ?? users) !== undefined;

const encoded = (sign: string): string => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`;

/**
 * Returns the part of a router's rule that matches the route's path. Traefik decodes a request's path before it matches it, except for
 * the delimiters. A restricted route also covers the other spellings of its path that an application may accept.
 */
function pathRule(route: SiteRoute): string {
  const { path } = route;
  if (path === '') return '';
  if (!isRestricted(route)) {
    const forms = [...new Set([path, path.replaceAll(delimiters, encoded)])];
    return ` && (${forms.map((one) => `Path(\`${one}\`) || PathPrefix(\`${one}/\`)`).join(' || ')})`;
  }
  const spellings = path
    .replaceAll(delimiters, (sign) => `([${sign}]|${encoded(sign)})`)
    .replaceAll('.', '\\.')
    .replaceAll('/', `(${parameters}${slash})+`);
  return ` && PathRegexp(\`(?i)^${spellings}${parameters}(${slash}|$)\`)`;
}

/** Returns a router that refuses dot segments, for a site with restrictions. Traefik resolves `/x/../admin`, but not `/x/..%2Fadmin`. */
const dotSegments = (host: string): object => ({
  rule: `Host(\`${host}\`) && PathRegexp(\`(?i)${slash}\\.\\.?${parameters}(${slash}|$)\`)`,
  priority: priorities.own,
  middlewares: ['forbid'],
  service: 'noop@internal',
});

function serviceOf(host: string, route: SiteRoute, serversTransport: string): object {
  const { scheme = 'http', isSticky } = route;
  const name = `natswarm_${textDigest(host + route.path).toString(36)}`;
  return {
    loadBalancer: {
      serversTransport,
      servers: backendsIn(route).map((backend) => ({ url: `${scheme}://${backend}` })),
      ...(isSticky && {
        sticky: { cookie: { name, secure: true, httpOnly: true, sameSite: 'lax' } },
      }),
    },
  };
}

/** Returns the route's own middlewares that come after the allowlist, in order. */
function ownMiddlewares({ path, users = [], hstsS, redirectTo, stripsPrefix }: SiteRoute): Named {
  const redirect = { regex: '^https?://[^/]+(.*)', replacement: `https://${redirectTo}\${1}` };
  return {
    ...(hstsS !== undefined && { hsts: { headers: { stsSeconds: hstsS, forceSTSHeader: true } } }),
    ...(redirectTo && { to: { redirectRegex: { ...redirect, permanent: true } } }),
    ...(users.length > 0 && { auth: { basicAuth: { users, removeHeader: true } } }),
    ...(stripsPrefix && path && { strip: { stripPrefix: { prefixes: [path] } } }),
  };
}

/**
 * Adds a route's service, middlewares and routers to `http`. A route gets up to four routers:
 * - `NAME` serves HTTPS.
 * - `NAME-acme` passes ACME challenges over HTTP to the application, for an unrestricted root route.
 * - `NAME-plain` serves HTTP requests whose TLS a trusted load balancer has terminated.
 * - `NAME-forwarded` serves HTTPS requests from a trusted load balancer, and applies the allowlist to the forwarded client address.
 * @param front the settings for load balancers in front of the proxy
 */
function addRoute(http: Http, name: string, host: string, route: SiteRoute, front: FrontSettings) {
  const { allow } = route;
  const define: DefineMiddleware = (kind, middleware) => {
    http.middlewares[`${name}-${kind}`] = middleware;
    return `${name}-${kind}`;
  };
  const chain = middlewareChain(route, define);
  const chainWithAllowList = (kind: string, options?: object): readonly string[] => {
    if (!allow) return chain;
    return [define(kind, { ipAllowList: { sourceRange: allow, ...options } }), ...chain];
  };
  addService(http, name, host, route);

  const rule = `Host(\`${host}\`)${pathRule(route)}`;
  // Longer paths win. The factor leaves a step free for the routers of forwarded requests below.
  const priority = priorities.routes + 2 * route.path.length;
  const direct = { entryPoints: ['https'], rule, priority, service: name };
  http.routers[name] = { ...direct, middlewares: chainWithAllowList('allow'), tls: {} };

  // An application may order certificates itself. Otherwise a challenge is redirected to HTTPS like any request, and CAs follow that.
  const isOpenRootRoute = route.path === '' && !route.redirectTo && !isRestricted(route);
  if (isOpenRootRoute)
    http.routers[`${name}-acme`] = {
      ...direct,
      entryPoints: ['http'],
      rule: `${rule} && PathPrefix(\`${challengeDir}\`)`,
      middlewares: chain,
    };

  if (front.trusted.length === 0) return;
  // Behind a load balancer, the client is the last address in X-Forwarded-For that is not trusted.
  const middlewares = chainWithAllowList('allow-forwarded', {
    ipStrategy: { excludedIPs: front.trusted },
  });
  const forwarded = { ...direct, priority: priority + 1, middlewares };
  // Matching on these headers is safe, because Traefik overwrites them in requests from untrusted clients.
  const ruleWithForwardedHeader = (header: string, value: string): string =>
    `${rule} && HeaderRegexp(\`X-Forwarded-${header}\`, \`${value}\`)`;
  // A load balancer that has terminated TLS forwards the request over HTTP. It is served instead of being redirected.
  http.routers[`${name}-plain`] = {
    ...forwarded,
    entryPoints: ['http'],
    rule: ruleWithForwardedHeader('Proto', '(?i)^(https|wss)(,|$)'),
  };
  if (allow)
    http.routers[`${name}-forwarded`] = {
      ...forwarded,
      rule: ruleWithForwardedHeader('For', '.'),
      tls: {},
    };
}

/** Adds a middleware that only one route uses to the configuration, and returns its name. */
type DefineMiddleware = (kind: string, middleware: object) => string;

/** Returns the names of the middlewares that follow a route's allowlist, in order. The literal names are those of `sharedMiddlewares`. */
function middlewareChain(route: SiteRoute, define: DefineMiddleware): readonly string[] {
  const { compresses, isHeld, maySleep, drainS } = route;
  const chain = Object.entries(ownMiddlewares(route)).map(([kind, one]) => define(kind, one));
  if (compresses) chain.push('compress');
  if (isHeld) chain.push('bound');
  // The last middleware retries requests, which is unsafe with HTTP/2.
  if (mayUseHttp2(route)) return chain;
  if (isHeld && drainS) chain.push(define('wait', waitMiddleware(drainS)));
  else chain.push(maySleep ? 'wait' : 'retry');
  return chain;
}

/** Adds a route's service. A route that may use HTTP/2 gets a transport of its own, and all others use a shared one. */
function addService(http: Http, name: string, host: string, route: SiteRoute): void {
  if (mayUseHttp2(route)) {
    http.serversTransports[name] = http2TransportOf(route);
    http.services[name] = serviceOf(host, route, name);
    return;
  }
  // These are the names of `freshTransport` and `reusingTransport` in the configuration.
  const transportName = reusesNoConnections(route) ? 'held' : 'kept';
  http.services[name] = serviceOf(host, route, transportName);
}

/** Returns the same router twice, with and without TLS. */
const onBoth = (name: string, router: object): Named => ({
  [name]: { ...router, entryPoints: ['http'] },
  [`${name}-tls`]: { ...router, entryPoints: ['https'], tls: {} },
});

/** Returns the routers for the swarm's own ACME challenges. They are on both ports, because a CDN may redirect the CA to HTTPS. */
function challengeRouters(sites: readonly Site[]): Named {
  const rule = sites
    .flatMap(({ token }) => (token ? `Path(\`${challengeDir}${token}\`)` : []))
    .join(' || ');
  return rule === '' ? {} : onBoth('acme', { rule, priority: priorities.own, service: 'acme' });
}

const ownRouters = ({ healthPath }: FrontSettings): Named => ({
  ping: { entryPoints: ['traefik'], rule: 'Path(`/ping`)', service: 'ping@internal' },
  version: {
    entryPoints: ['https'],
    rule: `Host(\`${versionRoute.host}\`) && ClientIP(\`127.0.0.1\`)`,
    priority: priorities.own,
    middlewares: ['version'],
    service: 'noop@internal',
    tls: {},
  },
  ...(healthPath &&
    onBoth('health', {
      rule: `Path(\`${healthPath}\`)`,
      priority: priorities.health,
      service: 'ping@internal',
    })),
  redirect: {
    entryPoints: ['http'],
    rule: 'PathPrefix(`/`)',
    priority: priorities.fallback,
    middlewares: ['redirect'],
    service: 'noop@internal',
  },
});
