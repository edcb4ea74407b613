import type { Stored } from './objects.ts';
import type { ServiceSpec } from './spec.ts';

/** The settings of the HTTPS proxy. They outlive its service, so that enabling it again keeps the ACME account. */
export interface ProxySettings extends Stored {
  /** The proxy's service. Only nodes with one of its tasks receive private keys. */
  readonly serviceId: string;
  readonly spec: AcmeSettings;
  readonly account?: AcmeAccount;
  /** The path on which proxies respond to the health checks of load balancers; absent if they have none. */
  readonly healthPath?: string;
  /** While the proxy is disabled: the spec that its service had. */
  readonly disabled?: ServiceSpec;
  /** The ACME account's registration. The command `proxy.enable` requests it, to find wrong settings before a certificate is ordered. */
  readonly registration?: Registration;
}
export const proxyId = 'proxy';

export interface AcmeSettings {
  readonly Email: string;
  readonly Directory: string;
  /** PEM roots for the connection to a private CA; '' for the public roots. */
  readonly Roots: string;
}

export interface Registration {
  readonly state: 'pending' | 'valid' | 'rejected' | 'unknown';
  readonly error?: string;
}

export interface AcmeAccount {
  readonly keyPem: string;
  /** The public key's thumbprint (RFC 7638). It is all that a proxy needs to respond to challenges. */
  readonly thumbprint: string;
}

export interface SiteCertificate {
  readonly chainPem: string;
  readonly keyPem: string;
  /** Its hostnames and wildcards. Earlier versions did not record them. */
  readonly names?: readonly string[];
  /** Unix time, ms. */
  readonly notBefore: number;
  readonly notAfter: number;
}

/** The certificate of a hostname, which is the ID. A `source` is an ACME directory, or the ID of a secret's version. */
export interface Domain extends Stored {
  readonly certificate?: SiteCertificate & { readonly source: string };
  /** Attempts since the last success. Each is recorded before it begins, so a new leader keeps the back-off. */
  readonly attempts?: {
    readonly source: string;
    readonly count: number;
    readonly retryAt: number;
    readonly error?: string;
    readonly isRateLimited?: boolean;
    /** The token of the HTTP-01 challenge in progress. */
    readonly token?: string;
  };
  /** The last check of each running proxy, by the ID of its task. */
  readonly checks?: Readonly<Record<string, SiteCheck>>;
}

/** What a proxy's node has observed. */
export interface SiteCheck {
  /** The digest of the site that was checked. */
  readonly digest: number;
  readonly error?: string;
  /** Whether `error` means that the check itself could not run. */
  readonly isUnknown?: boolean;
  /** The route that the error is about; absent if it concerns the whole site. */
  readonly path?: string;
}

/** The options of an HTTP route, from the service's labels. */
export interface RouteOptions {
  /** CIDRs of the clients that may use the route. */
  readonly allow?: readonly string[];
  /** `NAME:HASH`, for basic authentication. */
  readonly users?: readonly string[];
  /** The hostname to which requests are redirected. Such a route has no backends. */
  readonly redirectTo?: string;
  /** The `max-age` of the Strict-Transport-Security header, seconds. */
  readonly hstsS?: number;
  readonly compresses?: true;
  readonly stripsPrefix?: true;
  readonly isSticky?: true;
  readonly scheme?: 'https' | 'h2c';
}

/** One path of a site, and the backends to which the proxy forwards its requests. */
export interface SiteRoute extends RouteOptions {
  /** A prefix without a trailing slash; '' for all paths. */
  readonly path: string;
  /** `ADDRESS:PORT`. */
  readonly backends: readonly string[];
  /**
   * Replaces `backends` if the route must not be served without its options. An older proxy that does not know the options does not know
   * this field either, and so serves nothing.
   */
  readonly guardedBackends?: readonly string[];
  /** The ready tasks, if the backends are not the tasks themselves. */
  readonly tasks?: readonly string[];
  /** Requests wait for a task, because the service scales to zero or because they are held. */
  readonly maySleep: boolean;
  /** No task is ready yet. */
  readonly isHeld?: true;
  /** A task behind the virtual IP is finishing its requests, for at most this long, s. */
  readonly drainS?: number;
}

/** What a proxy needs to serve one hostname. */
export interface Site {
  readonly host: string;
  readonly tls?: Pick<SiteCertificate, 'chainPem' | 'keyPem'>;
  readonly routes: readonly SiteRoute[];
  /** The token of the swarm's own ACME challenge, while one is in progress. */
  readonly token?: string;
  /** Changes whenever the site changes. A site without a digest is not checked. */
  readonly digest?: number;
}

/** The settings that apply to all sites. */
export interface FrontSettings {
  /** CIDRs of the load balancers whose X-Forwarded headers count. */
  readonly trusted: readonly string[];
  readonly healthPath?: string;
}

/** Agents respond to HTTP-01 challenges on this port of the proxy network's gateway, which only local containers reach. */
export const challengePort = 7_949;

/** The location and the owner of the routes file in the proxy's container. */
export const proxyFiles = { dir: '/run/natswarm', name: 'routes.yml', user: 65_534 } as const;
