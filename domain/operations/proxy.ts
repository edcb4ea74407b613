import * as v from 'valibot';
import { proxyLevel } from '../format/levels.ts';
import {
  changed,
  type Definitions,
  list,
  needs,
  releasedFor,
  takes,
  text,
  texts,
} from './definition.ts';

/** Times are in RFC 3339 format. */
const domain = v.object({
  /** The hostname. */
  ID: v.string(),
  Routes: v.array(v.object({ Path: v.string(), Service: v.string(), Port: v.number() })),
  /** The secret with the certificate; absent for ACME. */
  Secret: v.exactOptional(v.string()),
  /** Absent until there is a certificate. */
  ExpiresAt: v.exactOptional(v.string()),
  /** A certificate is being obtained, and no attempt has failed. */
  Pending: v.exactOptional(v.boolean()),
  Error: v.exactOptional(v.string()),
  RetryAt: v.exactOptional(v.string()),
});

const change = (verb: string) =>
  ({
    effect: 'change',
    feature: [proxyLevel, 'HTTPS routes'],
    http: { route: `POST /natswarm/proxy/${verb}` },
    response: changed,
  }) as const;

/** Operations on the HTTPS proxy (docs/https.md). */
export const proxyOperations = {
  'proxy.list': {
    ...list('domains of the HTTPS proxy', domain),
    ...releasedFor('read'),
    http: { route: 'GET /natswarm/proxy/domains' },
  },
  'proxy.enable': {
    ...change('enable'),
    ...releasedFor('admin'),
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
    },
  },
  'proxy.disable': {
    ...change('disable'),
    ...releasedFor('admin'),
    summary: 'stop the HTTPS proxy',
    request: {},
  },
  'proxy.retry': {
    ...change('retry'),
    ...releasedFor('admin'),
    summary: 'repeat the failed certificate order of the hostname `id` now',
    request: { id: needs(text, 'the hostname') },
  },
} satisfies Definitions;
