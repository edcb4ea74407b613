import { createHash, type KeyObject, randomBytes, sign } from 'node:crypto';
import { parseAddress } from '../domain/common/address.ts';
import { type Certificate, readCertificate } from './certificate-reader.ts';
import {
  type Asn1,
  bits,
  booleanTrue,
  context,
  contextPrimitive,
  embed,
  encode,
  integer,
  octets,
  oid,
  readChildren,
  readDer,
  seq,
  set,
  tags,
  time,
  utf8String,
} from './der.ts';
import { PkiError } from './errors.ts';
import { caName, dnsNames, type Role, requireIdentityName, roleUnits } from './identity.ts';
import { acceptedSpki, type SignatureScheme, signatureScheme, spkiOf } from './keys.ts';
import { pemEncode } from './pem.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

/** Certificates start this much in the past, so a node whose clock is behind can use them (Swarm's rule). */
export const backdateMs = hourMs;
/** Life of a root, 20 years of 365 days (swarmkit: 630720000 s). */
export const rootValidityMs = 7300 * dayMs;
/** Default life of a node's certificate (swarmkit: 2160 h). */
export const nodeValidityMs = 90 * dayMs;

const oids = {
  commonName: '2.5.4.3',
  organization: '2.5.4.10',
  unit: '2.5.4.11',
  subjectKeyId: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
  serverAuth: '1.3.6.1.5.5.7.3.1',
  clientAuth: '1.3.6.1.5.5.7.3.2',
} as const;

/** A CA that can sign: its certificate, its key and how that key signs. */
export interface SigningCa {
  readonly certificate: Certificate;
  readonly key: KeyObject;
  readonly scheme: SignatureScheme;
}

/** Pairs a CA certificate with its key. Throws `not-a-ca`, `key-mismatch` for another's key, and `bad-key` for one that cannot sign. */
export function makeIssuer(certificatePem: string, key: KeyObject): SigningCa {
  const certificate = readCertificate(certificatePem);
  if (!certificate.isCa) throw new PkiError('not-a-ca', 'the certificate is not of a CA');
  if (!certificate.x509.checkPrivateKey(key))
    throw new PkiError('key-mismatch', 'certificate and key do not belong together');
  return { certificate, key, scheme: signatureScheme(key) };
}

/** The settings of a new self-signed root. */
export interface RootOptions {
  readonly key: KeyObject;
  readonly nowMs: number;
  /** Default 20 years, as in Swarm. */
  readonly validityMs?: number;
  /** Its common name; `swarm-ca` by default. */
  readonly name?: string;
}

/** Issues a self-signed root, as PEM. Throws `bad-key`, `bad-validity`. */
export function issueRoot(options: RootOptions): string {
  const validityMs = requireValidity(options.validityMs ?? rootValidityMs);
  const spki = spkiOf(options.key);
  const subject = encode(nameOf([[oids.commonName, options.name ?? caName]]));
  const keyId = keyIdOf(spki);
  return signCertificate({
    issuerDer: subject,
    key: options.key,
    scheme: signatureScheme(options.key),
    notBeforeMs: options.nowMs - backdateMs,
    notAfterMs: options.nowMs + validityMs,
    subjectDer: subject,
    spki,
    extensions: caExtensions(keyId, keyId),
  });
}

interface LeafOptions {
  readonly issuer: SigningCa;
  readonly publicKey: KeyObject;
  readonly nowMs: number;
  /** The lifetime from `nowMs`, not counting the backdating. The certificate expires with the issuer's at the latest. */
  readonly validityMs: number;
}

/** The identity to put into a node's or client's certificate. */
export interface NodeCertificateOptions extends LeafOptions {
  readonly nodeId: string;
  readonly role: Role;
  readonly clusterId: string;
}

/**
 * Issues a node's or client's certificate, as PEM: CN node ID, OU role, O cluster; DNS names by role; for TLS servers and clients.
 * The caller decides all of it; a request only gives the key. Throws `bad-name`, `bad-key`, `bad-validity` (also if the issuer
 * has expired).
 */
export function issueNodeCertificate(options: NodeCertificateOptions): string {
  const { nodeId, role, clusterId } = options;
  requireIdentityName('node ID', nodeId);
  requireIdentityName('cluster ID', clusterId);
  const subject = nameOf([
    [oids.organization, clusterId],
    [oids.unit, roleUnits[role]],
    [oids.commonName, nodeId],
  ]);
  const uses = [oids.serverAuth, oids.clientAuth];
  return issueLeaf(options, subject, uses, dnsNames(nodeId, role).map(dnsName));
}

/**
 * Issues a certificate for one end of a TLS connection other than the bus, as PEM. A server's certificate does not work for clients.
 * @param names host names and IP addresses of a server; none for a client
 */
export function issueEndCertificate(
  options: LeafOptions & { readonly name: string; readonly names: readonly string[] },
): string {
  const names = options.names.map(hostName);
  const use = names.length > 0 ? oids.serverAuth : oids.clientAuth;
  return issueLeaf(options, nameOf([[oids.commonName, options.name]]), [use], names);
}

function issueLeaf(
  options: LeafOptions,
  subject: Asn1,
  uses: readonly string[],
  names: readonly Asn1[],
): string {
  const { issuer, nowMs } = options;
  const spki = acceptedSpki(options.publicKey);
  const validityMs = requireValidity(options.validityMs);
  const notAfterMs = Math.min(nowMs + validityMs, issuer.certificate.notAfterMs);
  if (notAfterMs <= nowMs) throw new PkiError('bad-validity', 'the CA certificate has expired');
  return signCertificate({
    issuerDer: issuer.certificate.subjectDer,
    key: issuer.key,
    scheme: issuer.scheme,
    notBeforeMs: nowMs - backdateMs,
    notAfterMs,
    subjectDer: encode(subject),
    spki,
    extensions: leafExtensions(issuer, keyIdOf(spki), uses, names),
  });
}

/**
 * Issues the new root as an intermediate of the old one: same subject, key and validity, signed by `issuer`.
 * While a root rotation runs, nodes that trust only the old root accept certificates of the new one
 * through it. Throws `not-a-ca`, `bad-certificate`.
 */
export function crossSignRoot(issuer: SigningCa, newRootPem: string): string {
  const root = readCertificate(newRootPem);
  if (!root.isCa) throw new PkiError('not-a-ca', 'the certificate is not of a CA');
  return signCertificate({
    issuerDer: issuer.certificate.subjectDer,
    key: issuer.key,
    scheme: issuer.scheme,
    notBeforeMs: root.notBeforeMs,
    notAfterMs: root.notAfterMs,
    subjectDer: root.subjectDer,
    spki: root.publicKeyDer,
    // The key ID of the new root itself, since that is what its certificates point at.
    extensions: caExtensions(
      root.subjectKeyId ?? keyIdOf(root.publicKeyDer),
      issuer.certificate.subjectKeyId,
    ),
  });
}

interface Body {
  readonly issuerDer: Buffer;
  readonly key: KeyObject;
  readonly scheme: SignatureScheme;
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly subjectDer: Buffer;
  readonly spki: Buffer;
  readonly extensions: readonly Asn1[];
}

function signCertificate(body: Body): string {
  const version3 = context(0, integer(Uint8Array.of(2)));
  const toSign = encode(
    seq(
      version3,
      integer(serialNumber()),
      body.scheme.algorithm(),
      embed(body.issuerDer),
      seq(time(body.notBeforeMs), time(body.notAfterMs)),
      embed(body.subjectDer),
      embed(body.spki),
      context(3, seq(...body.extensions)),
    ),
  );
  const signature = sign(body.scheme.digest, toSign, body.key);
  const certificate = seq(embed(toSign), body.scheme.algorithm(), bits(signature));
  return pemEncode('CERTIFICATE', encode(certificate));
}

/** Returns a serial number with 126 random bits: positive, and always 16 bytes long, below RFC 5280's limit of 20. */
function serialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes[0] = (bytes.readUInt8(0) & 0x7f) | 0x40;
  return bytes;
}

/** Returns the SHA-1 of the key's bits (RFC 5280 §4.2.1.2, method 1). It is only an identifier, so SHA-1's weakness does not matter. */
function keyIdOf(spki: Buffer): Buffer {
  const [, bitString] = readChildren(readDer(spki), tags.sequence);
  if (bitString === undefined) throw new PkiError('bad-key', 'malformed key');
  return createHash('sha1').update(bitString.content.subarray(1)).digest();
}

function nameOf(attributes: readonly (readonly [type: string, value: string])[]): Asn1 {
  return seq(...attributes.map(([type, value]) => set(seq(oid(type), utf8String(value)))));
}

function extension(type: string, critical: boolean, value: Asn1): Asn1 {
  return seq(oid(type), ...(critical ? [booleanTrue()] : []), octets(encode(value)));
}

function keyIdExtensions(subjectKeyId: Buffer, issuerKeyId: Buffer | undefined): readonly Asn1[] {
  const subject = extension(oids.subjectKeyId, false, octets(subjectKeyId));
  if (issuerKeyId === undefined) return [subject];
  return [subject, extension(oids.authorityKeyId, false, seq(contextPrimitive(0, issuerKeyId)))];
}

function caExtensions(subjectKeyId: Buffer, issuerKeyId: Buffer | undefined): readonly Asn1[] {
  return [
    // keyCertSign and cRLSign: bits 5 and 6, the last bit of the byte unused.
    extension(oids.keyUsage, true, bits(Uint8Array.of(0x06), 1)),
    extension(oids.basicConstraints, true, seq(booleanTrue())),
    ...keyIdExtensions(subjectKeyId, issuerKeyId),
  ];
}

// In a subject alternative name, tag 2 is a DNS name and tag 7 an IP address, of 4 bytes for IPv4 and 16 for IPv6.
const dnsName = (name: string): Asn1 => contextPrimitive(2, Buffer.from(name));
function hostName(name: string): Asn1 {
  const address = parseAddress(name);
  if (address === undefined) return dnsName(name);
  return contextPrimitive(7, Buffer.from(name.includes(':') ? address : address.slice(-4)));
}

function leafExtensions(
  issuer: SigningCa,
  subjectKeyId: Buffer,
  uses: readonly string[],
  names: readonly Asn1[],
): readonly Asn1[] {
  return [
    // digitalSignature and keyEncipherment: bits 0 and 2, five bits unused.
    extension(oids.keyUsage, true, bits(Uint8Array.of(0xa0), 5)),
    extension(oids.extendedKeyUsage, false, seq(...uses.map(oid))),
    extension(oids.basicConstraints, true, seq()),
    ...keyIdExtensions(subjectKeyId, issuer.certificate.subjectKeyId),
    ...(names.length === 0 ? [] : [extension(oids.subjectAltName, false, seq(...names))]),
  ];
}

function requireValidity(validityMs: number): number {
  if (!Number.isSafeInteger(validityMs) || validityMs <= 0)
    throw new PkiError('bad-validity', `validity must be a positive number of ms: ${validityMs}`);
  return validityMs;
}
