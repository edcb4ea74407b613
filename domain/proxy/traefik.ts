import type { Site } from '../model/proxy.ts';

export const challengePath = '^/\\.well-known/acme-challenge/([A-Za-z0-9_-]{1,256})$';

/**
 * Traefik retries only requests that it has not sent. With the short timeouts it avoids a lost node before any leader has noticed.
 * Idle connections also close before the keep-alive timeouts of common servers.
 */
const transport = {
  maxIdleConnsPerHost: 200,
  forwardingTimeouts: { dialTimeout: '500ms', idleConnTimeout: '1s' },
};
const middlewares = {
  redirect: { redirectScheme: { scheme: 'https', permanent: true } },
  retry: { retry: { attempts: 10, initialInterval: '20ms' } },
  wake: { retry: { attempts: 120, initialInterval: '50ms' } },
};

const serviceAt = (backends: readonly string[]): object => ({
  loadBalancer: {
    serversTransport: 'tasks',
    servers: backends.map((backend) => ({ url: `http://${backend}` })),
  },
});

/**
 * Traefik's dynamic configuration, as JSON, which is valid YAML. Of two matching rules the longer one wins.
 * @param responder `ADDRESS:PORT` of the server for ACME challenges
 */
export function traefikConfig(sites: readonly Site[], responder: string): string {
  const routers: Record<string, object> = {
    ping: { entryPoints: ['traefik'], rule: 'Path(`/ping`)', service: 'ping@internal' },
    acme: { entryPoints: ['http'], rule: `PathRegexp(\`${challengePath}\`)`, service: 'acme' },
    redirect: {
      entryPoints: ['http'],
      rule: 'PathPrefix(`/`)',
      middlewares: ['redirect'],
      service: 'noop@internal',
    },
  };
  const services: Record<string, object> = { acme: serviceAt([responder]) };
  for (const { host, routes } of sites)
    for (const [i, { path, backends, maySleep }] of routes.entries()) {
      const name = `${host.replaceAll('.', '_')}-${i}`;
      const rule = `Host(\`${host}\`)${path && ` && (Path(\`${path}\`) || PathPrefix(\`${path}/\`))`}`;
      routers[name] = {
        entryPoints: ['https'],
        rule,
        middlewares: [maySleep ? 'wake' : 'retry'],
        service: name,
        tls: {},
      };
      services[name] = serviceAt(backends);
    }
  const keys = new Map(sites.flatMap(({ tls }) => (tls ? [[tls.chainPem, tls.keyPem]] : [])));
  const certificates = Array.from(keys, ([certFile, keyFile]) => ({ certFile, keyFile }));
  return JSON.stringify({
    http: { routers, services, middlewares, serversTransports: { tasks: transport } },
    ...(certificates.length > 0 && { tls: { certificates } }),
  });
}
