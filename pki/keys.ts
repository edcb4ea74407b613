/**
 * Generates, imports and checks keys. An SPKI (SubjectPublicKeyInfo) is the DER encoding of a public key with its algorithm. Public keys
 * come from machines that are not trusted yet, so only a few well-known kinds are accepted.
 */

import { createECDH, createPrivateKey, createPublicKey, type KeyObject, verify } from 'node:crypto';
import { type Asn1, type Der, nul, oid, readChildren, readDer, seq, tags } from './der.ts';
import { PkiError } from './errors.ts';

/** DER content of the identifiers that stand in a SubjectPublicKeyInfo. */
const oidHex = {
  ecPublicKey: '2a8648ce3d0201',
  p256: '2a8648ce3d030107',
  p384: '2b81040022',
  rsaEncryption: '2a864886f70d010101',
} as const;

const rsaBitsMin = 2048;
/** Above this a verification costs milliseconds, and the key is not trusted yet. */
const rsaBitsMax = 8192;
const rsaExponentMin = 65537n;
const rsaExponentMax = 0xffff_ffffn;

/**
 * Generates a P-256 key pair, the kind Swarm uses for nodes and roots. It avoids `generateKeyPairSync`, because Node.js has deadlocked
 * when the garbage collector freed that call's job while the key was being read.
 */
export function generateKeys(): { readonly publicKey: KeyObject; readonly privateKey: KeyObject } {
  const pair = createECDH('prime256v1');
  const point = pair.generateKeys().subarray(1);
  const scalar = Buffer.from(pair.getPrivateKey('hex').padStart(2 * p256Bytes, '0'), 'hex');
  const key = { ...p256Jwk(point), d: scalar.toString('base64url') };
  const privateKey = createPrivateKey({ format: 'jwk', key });
  return { publicKey: createPublicKey(privateKey), privateKey };
}

export function privateKeyToPem(key: KeyObject): string {
  return key.export({ type: 'pkcs8', format: 'pem' }).toString();
}

/** Parses a private key from PEM (PKCS#8, SEC1 or PKCS#1). Throws `bad-key`, also if it is encrypted. */
export function privateKeyFromPem(pem: string): KeyObject {
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw new PkiError('bad-key', 'unreadable private key', { cause });
  }
}

/** Returns the DER SubjectPublicKeyInfo (SPKI) of a public key, or of a private key's public half. */
export function spkiOf(key: KeyObject): Buffer {
  const publicKey = key.type === 'private' ? createPublicKey(key) : key;
  return publicKey.export({ type: 'spki', format: 'der' });
}

/**
 * Imports a public key if it is allowed in a node's certificate: P-256 or P-384 with a named curve and an
 * uncompressed point (all that Go's TLS reads), or RSA of 2048–8192 bits. Throws `bad-key` or `bad-der`.
 */
export function acceptPublicKey(spki: Uint8Array): KeyObject {
  const algorithm = acceptAlgorithm(spki);
  const key = importSpki(spki);
  return algorithm === 'rsa' ? acceptRsa(key) : key;
}

/** Returns a key's SubjectPublicKeyInfo if the key is allowed in a node's certificate. Throws `bad-key` or `bad-der`. */
export function acceptedSpki(key: KeyObject): Buffer {
  const spki = spkiOf(key);
  if (acceptAlgorithm(spki) === 'rsa') acceptRsa(key);
  return spki;
}

/** Returns a key's algorithm. Throws `bad-key` unless it is an RSA key, or an EC key in an accepted form. */
function acceptAlgorithm(spki: Uint8Array): 'ec' | 'rsa' {
  const [algorithm, bitString] = readChildren(readDer(spki), tags.sequence);
  if (algorithm === undefined || bitString?.tag !== tags.bitString) throw badKey('malformed key');
  const [kind, parameters] = readChildren(algorithm, tags.sequence);
  const kindHex = kind?.content.toString('hex');
  if (kindHex === oidHex.rsaEncryption) return 'rsa';
  if (kindHex !== oidHex.ecPublicKey) throw badKey('the key must be EC or RSA');
  acceptEcPoint(parameters, bitString.content);
  return 'ec';
}

/** The length of an uncompressed point on each accepted curve. */
const pointBytesByCurve: ReadonlyMap<string, number> = new Map([
  [oidHex.p256, 65],
  [oidHex.p384, 97],
]);

/** Throws `bad-key` unless the parameters name an accepted curve, and the bit string holds an uncompressed point of its size. */
function acceptEcPoint(parameters: Der | undefined, bitString: Buffer): void {
  // Explicit parameters could describe any curve, so only a curve's identifier is accepted.
  const curve = parameters?.tag === tags.oid ? parameters.content.toString('hex') : '';
  const pointBytes = pointBytesByCurve.get(curve);
  if (pointBytes === undefined) throw badKey('curve must be P-256 or P-384');
  // The first byte counts the bit string's unused bits. The second is 4 for an uncompressed point.
  if (bitString.length !== pointBytes + 1 || bitString[0] !== 0 || bitString[1] !== 4)
    throw badKey('the point must be uncompressed');
}

/** Returns an RSA key if its size and exponent are within the limits. Throws `bad-key` otherwise. */
function acceptRsa(key: KeyObject): KeyObject {
  const { modulusLength = 0, publicExponent = 0n } = key.asymmetricKeyDetails ?? {};
  if (modulusLength < rsaBitsMin || modulusLength > rsaBitsMax)
    throw badKey(`RSA keys need ${rsaBitsMin} to ${rsaBitsMax} bits`);
  if (publicExponent < rsaExponentMin || publicExponent > rsaExponentMax)
    throw badKey('unusual RSA exponent');
  return key;
}

/** The DER bytes that precede the point in a P-256 key's SubjectPublicKeyInfo. */
const p256Head = Buffer.from('3059301306072a8648ce3d020106082a8648ce3d03010703420004', 'hex');
const p256Bytes = 32;

const p256Jwk = (point: Buffer) => ({
  kty: 'EC',
  crv: 'P-256',
  x: point.toString('base64url', 0, p256Bytes),
  y: point.toString('base64url', p256Bytes),
});

function importSpki(spki: Uint8Array): KeyObject {
  const der = Buffer.from(spki);
  const point = der.subarray(p256Head.length);
  try {
    // Nearly every key is P-256. OpenSSL imports it from JWK in a fraction of the time that its DER decoders take.
    if (point.length === 2 * p256Bytes && der.subarray(0, p256Head.length).equals(p256Head))
      return createPublicKey({ format: 'jwk', key: p256Jwk(point) });
    return createPublicKey({ key: der, format: 'der', type: 'spki' });
  } catch (cause) {
    throw new PkiError('bad-key', 'unreadable public key', { cause });
  }
}

function badKey(message: string): PkiError {
  return new PkiError('bad-key', message);
}

/** How a key signs: node:crypto's digest and the AlgorithmIdentifier that goes with it. */
export interface SignatureScheme {
  readonly digest: 'sha256' | 'sha384' | 'sha512';
  readonly algorithm: () => Asn1;
}

const ecSchemes: ReadonlyMap<string, SignatureScheme> = new Map([
  ['prime256v1', { digest: 'sha256', algorithm: () => seq(oid('1.2.840.10045.4.3.2')) }],
  ['secp384r1', { digest: 'sha384', algorithm: () => seq(oid('1.2.840.10045.4.3.3')) }],
  ['secp521r1', { digest: 'sha512', algorithm: () => seq(oid('1.2.840.10045.4.3.4')) }],
]);

const rsaScheme: SignatureScheme = {
  digest: 'sha256',
  algorithm: () => seq(oid('1.2.840.113549.1.1.11'), nul()),
};

/** Returns how a key signs; the digest's strength follows the curve. Users' roots may be RSA or EC. Throws `bad-key` for other keys. */
export function signatureScheme(key: KeyObject): SignatureScheme {
  if (key.asymmetricKeyType === 'rsa') {
    acceptRsa(key);
    return rsaScheme;
  }
  const scheme = ecSchemes.get(key.asymmetricKeyDetails?.namedCurve ?? '');
  if (scheme === undefined) throw badKey('a signing key must be EC (P-256, P-384, P-521) or RSA');
  return scheme;
}

/** Prefix of the signed data, so that no other signature of the key can serve as a proof. */
const purpose = 'natswarm-bus:';
const signatureBytes = 64;

/** Verifies a signature of the server's nonce (ECDSA, P-256 and SHA-256, r and s). Browsers prove their key this way instead of in TLS. */
export function provesKey(key: KeyObject, nonce: string, signature: string): boolean {
  const signed = Buffer.from(signature, 'base64url');
  if (key.asymmetricKeyType !== 'ec' || signed.length !== signatureBytes || nonce === '')
    return false;
  return verify('sha256', Buffer.from(purpose + nonce), { key, dsaEncoding: 'ieee-p1363' }, signed);
}
