/**
 * Has external CAs sign certificates for the cluster, with CFSSL's `sign` call as in Swarm. Such a CA keeps the root's key to itself.
 * `adapters/cfssl.ts` makes the HTTPS requests. This file builds their bodies, and checks each returned certificate before it is used.
 */

import type { RootMaterial } from '../domain/managers/ca/ports.ts';
import type {
  ExternalCaResponse,
  ExternalCaRequest,
} from '../domain/managers/ca/external-requests.ts';
import type { Signing } from '../domain/managers/ca/signing.ts';
import { type Certificate, readCertificate } from './certificate-reader.ts';
import { PkiError } from './errors.ts';
import { dnsNames, type Role, roleUnits } from './identity.ts';
import { privateKeyFromPem, spkiOf } from './keys.ts';
import { normalizeCertificates, pemEncode } from './pem.ts';
import { createRequest, readRequest } from './request.ts';
import { verifyNodeCertificate } from './verify.ts';

/** An HTTPS client for external CAs that trusts one set of roots. Both methods reject if anything is wrong. */
export interface CfsslClient {
  /** POSTs JSON; returns the body of a 200. */
  post(url: string, body: string): Promise<string>;
  /** Resolves if the CA is reachable and presents a trusted certificate. */
  reach(url: string): Promise<void>;
}
export type CfsslConnect = (trustedRootsPem: string) => CfsslClient;

/** Receives every failed attempt. `signExternally` throws only the last error, and `queryExternalCa` throws no error at all. */
export type CfsslReport = (url: string, error: unknown) => void;

/** The subject of a certificate; the key comes with the request. */
export interface ExternalRequest {
  readonly nodeId: string;
  readonly role: Role;
  readonly clusterId: string;
  readonly requestPem: string;
}

type ExternalSigning = Omit<Extract<Signing, { by: 'external' }>, 'by' | 'clusterId'>;

const serverAuth = '1.3.6.1.5.5.7.3.1';
/** The profile that Swarm uses for signing a root. */
const caProfile = 'CA';
/** Basic constraints of a CA: `SEQUENCE { TRUE }`; CFSSL takes no extension from a request, only from the call. */
const caExtension = { id: '2.5.29.19', critical: true, value: '30030101ff' };

/** Returns the body of the `sign` call for a node's certificate. */
export const signBody = ({ nodeId, role, clusterId, requestPem }: ExternalRequest): string =>
  JSON.stringify({
    hosts: dnsNames(nodeId, role),
    certificate_request: requestPem,
    subject: { CN: nodeId, names: [{ OU: roleUnits[role], O: clusterId }] },
    profile: '',
  });

/** Returns the body of a `sign` call that cross-signs a new root with the external CA's root. Throws `bad-key`, `bad-certificate`. */
export function crossSignBody({ certPem, keyPem }: RootMaterial): string {
  const key = privateKeyFromPem(keyPem);
  const { x509 } = readCertificate(certPem);
  return JSON.stringify({
    hosts: [],
    certificate_request: createRequest(key),
    subject: subjectOf(x509.subject),
    profile: caProfile,
    extensions: [caExtension],
  });
}

/** The name attributes that CFSSL supports. A root whose name has others gets no acceptable cross-signed certificate. */
const nameParts = ['C', 'ST', 'L', 'O', 'OU'] as const;

/** Converts a subject from Node's format, one `KEY=value` on each line, to CFSSL's. */
function subjectOf(text: string): object {
  const parts = text.split('\n').map((line) => {
    const [key = '', ...value] = line.split('=');
    return { key, value: value.join('=') };
  });
  const names = parts
    .filter(({ key }) => nameParts.some((part) => part === key))
    .map(({ key, value }) => ({ [key]: value }));
  return { CN: parts.find(({ key }) => key === 'CN')?.value ?? '', names };
}

/** Reads the certificate from CFSSL's response, unchecked. Throws `external-ca`. */
export function certificateIn(response: string): string {
  let parsed: unknown;
  try {
    parsed = JSON.parse(response);
  } catch (cause) {
    throw new PkiError('external-ca', 'the answer is not JSON', { cause });
  }
  const { success, result, errors } = (parsed ?? {}) as {
    readonly success?: unknown;
    readonly result?: { readonly certificate?: unknown } | null;
    readonly errors?: readonly { readonly message?: unknown }[] | null;
  };
  const certificate = result?.certificate;
  if (success === true && typeof certificate === 'string') return certificate;
  const message = Array.isArray(errors) ? errors[0]?.message : undefined;
  const why = typeof message === 'string' ? message.slice(0, 200) : 'no certificate in the answer';
  throw new PkiError('external-ca', why);
}

const refuse = (why: string): PkiError =>
  new PkiError('external-ca', `unusable certificate: ${why}`);

/**
 * Accepts a node's certificate from an external CA if it is as requested: issued by the root itself, for this node, role,
 * cluster and key, with their DNS names and no other role's, in date, for servers and clients. Throws `external-ca`, and the
 * errors of the request.
 */
export function acceptExternal(
  pem: string,
  request: ExternalRequest,
  rootPem: string,
  nowMs: number,
): string {
  const checked = verifyNodeCertificate(pem, rootPem, request.clusterId, nowMs);
  if (!checked.ok) throw refuse(checked.reason);
  const { certificate, nodeId, role } = checked;
  if (nodeId !== request.nodeId || role !== request.role) throw refuse('of somebody else');
  if (!certificate.publicKeyDer.equals(spkiOf(readRequest(request.requestPem))))
    throw refuse('for another key');
  const usages = certificate.x509.keyUsage as readonly string[] | undefined;
  if (usages?.includes(serverAuth) !== true) throw refuse('not for servers');
  checkNames(certificate, dnsNames(nodeId, role));
  return pemEncode('CERTIFICATE', certificate.x509.raw);
}

/** Throws unless the certificate has all wanted DNS names and no other of the cluster's, which would grant another role. */
function checkNames({ x509 }: Certificate, wanted: readonly string[]): void {
  const has = (name: string): boolean =>
    x509.checkHost(name, { subject: 'never', wildcards: false }) !== undefined;
  for (const name of wanted) if (!has(name)) throw refuse(`without the name ${name}`);
  const reservedNames = dnsNames('', 'manager').concat(Object.values(roleUnits));
  // The empty name stands for the node ID, which is not reserved.
  const forbiddenNames = reservedNames.filter((name) => name !== '' && !wanted.includes(name));
  for (const name of forbiddenNames) if (has(name)) throw refuse(`with the name ${name}`);
}

/** Returns a cross-signed certificate if it has the new root's name and key, is a CA's, and is signed by the old root. Otherwise throws. */
export function acceptCrossSigned(
  pem: string,
  rootPem: string,
  newRootPem: string,
  nowMs: number,
): string {
  const certificate = readCertificate(pem);
  const root = readCertificate(rootPem).x509;
  const wanted = readCertificate(newRootPem);
  const { x509 } = certificate;
  if (!certificate.isCa) throw refuse('not of a CA');
  // Names are compared as text, because CAs encode the same name with different string types.
  if (x509.subject !== wanted.x509.subject || !certificate.publicKeyDer.equals(wanted.publicKeyDer))
    throw refuse('of another root');
  if (!x509.checkIssued(root) || !x509.verify(root.publicKey)) throw refuse('of another issuer');
  if (nowMs < certificate.notBeforeMs || nowMs > certificate.notAfterMs)
    throw refuse('out of date');
  return pemEncode('CERTIFICATE', x509.raw);
}

/** Tries one URL after the other until a result is accepted. Rejects with the last error. */
async function signAtFirstWorkingUrl(
  client: CfsslClient,
  urls: readonly string[],
  body: string,
  report: CfsslReport,
  accept: (pem: string) => string,
): Promise<string> {
  let failure: unknown = new PkiError('external-ca', 'no external CA URLs');
  for (const url of urls) {
    try {
      return accept(certificateIn(await client.post(url, body)));
    } catch (error) {
      failure = error;
      report(url, error);
    }
  }
  throw failure;
}

/** Has an external CA issue a node's certificate. During a root rotation, the cross-signed intermediate is appended to the result. */
export async function signExternally(
  connect: CfsslConnect,
  signing: ExternalSigning,
  request: ExternalRequest,
  nowMs: () => number,
  report: CfsslReport = () => undefined,
): Promise<string> {
  const client = connect(signing.trustedRootsPem);
  const leaf = await signAtFirstWorkingUrl(client, signing.urls, signBody(request), report, (pem) =>
    acceptExternal(pem, request, signing.rootCertPem, nowMs()),
  );
  const { intermediatePem } = signing;
  return intermediatePem === '' ? leaf : leaf + normalizeCertificates(intermediatePem);
}

/** Checks whether an external CA is reachable, or has one cross-sign a new root. Never rejects: a failure gives 'failed'. */
export async function queryExternalCa(
  connect: CfsslConnect,
  query: ExternalCaRequest,
  nowMs: () => number,
  report: CfsslReport = () => undefined,
): Promise<ExternalCaResponse> {
  const { rootPem, urls } = query;
  if (query.kind === 'reachable') {
    for (const url of urls)
      if (await isReachable(connect, rootPem, url, report)) return 'reachable';
    return 'failed';
  }
  const { newRoot } = query;
  try {
    const client = connect(rootPem);
    const certPem = await signAtFirstWorkingUrl(
      client,
      urls,
      crossSignBody(newRoot),
      report,
      (pem) => acceptCrossSigned(pem, rootPem, newRoot.certPem, nowMs()),
    );
    return { certPem };
  } catch {
    // The failure of each URL has already been passed to `report`.
    return 'failed';
  }
}

async function isReachable(
  connect: CfsslConnect,
  rootPem: string,
  url: string,
  report: CfsslReport,
): Promise<boolean> {
  try {
    await connect(rootPem).reach(url);
    return true;
  } catch (error) {
    report(url, error);
    return false;
  }
}
