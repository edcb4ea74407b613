import type { ResponseOf } from '../operations/mod.ts';
import type { Stored } from './objects.ts';

/** The settings of the HTTPS proxy. They outlive its service, so that enabling it again keeps the ACME account. */
export interface ProxySettings extends Stored {
  /** Only nodes with a task of this service receive private keys. */
  readonly serviceId: string;
  readonly spec: AcmeSettings;
  readonly account?: AcmeAccount;
}
export const proxyId = 'proxy';

export interface AcmeSettings {
  readonly Email: string;
  readonly Directory: string;
  /** PEM roots for the connection to a private CA; '' for the public roots. */
  readonly Roots: string;
}

export interface AcmeAccount {
  readonly keyPem: string;
  /** Of the public key (RFC 7638). It is all that a proxy needs to respond to challenges. */
  readonly thumbprint: string;
}

export interface SiteCertificate {
  readonly chainPem: string;
  readonly keyPem: string;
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
  };
}

/** What a proxy needs to serve one hostname. */
export interface Site {
  readonly host: string;
  readonly tls?: Pick<SiteCertificate, 'chainPem' | 'keyPem'>;
  readonly routes: readonly {
    /** A prefix without a trailing slash; '' for all paths. */
    readonly path: string;
    /** `ADDRESS:PORT`. */
    readonly backends: readonly string[];
    /** The service scales to zero, so requests wait for a task. */
    readonly maySleep: boolean;
  }[];
}

/** Agents respond to HTTP-01 challenges on this port of the proxy network's gateway, which only local containers reach. */
export const challengePort = 7_949;

/** In the proxy's container. */
export const proxyFiles = { dir: '/run/natswarm', name: 'routes.yml', user: 65_534 } as const;

/** A routed hostname, as the API shows it. */
export type ApiDomain = ResponseOf<'proxy.list'>[number];
