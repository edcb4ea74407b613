import * as v from 'valibot';
import { domainSchema } from '../../model/api-domain.ts';
import {
  changed,
  type Definitions,
  flag,
  list,
  needs,
  lenientFor,
  takes,
  text,
  texts,
} from './definition.ts';

const change = (verb: string) =>
  ({
    effect: 'change',
    http: { route: `POST /natswarm/proxy/${verb}` },
    response: changed,
  }) as const;

const duration = (what: string) =>
  takes(text, `the time limit for ${what}, such as 30m; 0 for none`);

/** Fields of `proxy.enable` for the proxy's handling of requests. */
export const trafficFields = {
  trustedProxies: takes(texts, 'addresses and CIDRs whose X-Forwarded headers are trusted'),
  accessLog: takes(flag, 'log each request'),
  readTimeout: duration('reading a request with its body'),
  writeTimeout: duration('writing a response'),
  idleTimeout: duration('an idle client connection'),
  healthPath: takes(text, 'a path for the health checks of load balancers, or "none"'),
};

/** Operations on the HTTPS proxy (docs/https.md). */
export const proxyOperations = {
  'proxy.list': {
    ...list('domains of the HTTPS proxy', domainSchema),
    ...lenientFor('read'),
    http: { route: 'GET /natswarm/proxy/domains' },
  },
  'proxy.get': {
    summary: 'whether the CA has accepted the `Account`, and what is `Outdated` in the proxy',
    permission: 'admin',
    effect: 'read',
    http: { route: 'GET /natswarm/proxy' },
    request: {},
    response: v.object({
      Enabled: v.boolean(),
      Account: v.object({
        State: v.picklist(['pending', 'valid', 'rejected', 'unknown']),
        Error: v.exactOptional(v.string()),
      }),
      Outdated: v.array(v.object({ Message: v.string(), Remedy: v.string() })),
    }),
  },
  'proxy.enable': {
    ...change('enable'),
    ...lenientFor('admin'),
    summary: 'start the HTTPS proxy, or change its settings; `ID` is its service',
    isRoot: true,
    request: {
      email: takes(
        text,
        'the contact address for the certificate authority; required the first time',
      ),
      directory: takes(text, 'the URL of an ACME directory; default: Let’s Encrypt'),
      roots: takes(text, 'PEM roots for the connection to a private ACME server'),
      image: takes(text, 'an image of Traefik 3'),
      constraints: takes(texts, 'placement constraints'),
      publishLabels: takes(texts, 'labels natswarm.publish.… of the proxy, as KEY=VALUE'),
      ...trafficFields,
    },
  },
  'proxy.disable': {
    ...change('disable'),
    ...lenientFor('admin'),
    summary: 'stop the HTTPS proxy',
    request: {},
  },
  'proxy.retry': {
    ...change('retry'),
    ...lenientFor('admin'),
    summary: 'repeat the failed certificate order of the hostname `id` now',
    request: { id: needs(text, 'the hostname') },
  },
} satisfies Definitions;
