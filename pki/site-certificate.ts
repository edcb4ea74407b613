import { createPrivateKey, X509Certificate } from 'node:crypto';
import { encodingError } from '../domain/common/decoded-text.ts';
import type { OrderResult } from '../domain/proxy/certificates.ts';
import { privateKeyToPem } from './keys.ts';

const pemLengthMax = 32_768;
/** How far the issuer's clock may be ahead, ms. */
const skewMs = 300_000;

/**
 * Validates the TLS certificate that a user supplies in a secret for a host of the HTTPS proxy. The PEM text holds the chain and its
 * private key, in any order. They are encoded again, so that no other text reaches the proxy.
 */
export function readSiteCertificate(host: string, pem: string, now: number): OrderResult {
  if (pem.length > pemLengthMax)
    return { error: `the certificate chain is larger than ${pemLengthMax} bytes` };
  const error = encodingError(pem, 'the secret');
  if (error !== undefined) return { error };
  try {
    const key = createPrivateKey(pemBlocks(pem, '(?:RSA |EC )?PRIVATE KEY')[0] ?? '');
    const chain = pemBlocks(pem, 'CERTIFICATE').map((block) => new X509Certificate(block));
    const leaf = chain.find((one) => one.checkPrivateKey(key));
    if (leaf === undefined) return { error: 'no certificate matches the private key' };
    // Like browsers, this accepts only subject alternative names, and ignores the common name.
    if (leaf.checkHost(host, { subject: 'never' }) === undefined)
      return { error: `the certificate is not valid for ${host}` };
    const [notBefore, notAfter] = [Date.parse(leaf.validFrom), Date.parse(leaf.validTo)];
    const isValidNow = notBefore - skewMs <= now && now < notAfter;
    if (!isValidNow)
      return { error: `the certificate is only valid from ${leaf.validFrom} to ${leaf.validTo}` };
    // TLS requires the host's own certificate first. The set drops its second occurrence, and `join` converts each one to PEM.
    const chainPem = [...new Set([leaf, ...chain])].join('');
    return {
      certificate: {
        chainPem,
        names: hostNamesOf(leaf),
        keyPem: privateKeyToPem(key),
        notBefore,
        notAfter,
      },
    };
  } catch {
    return { error: 'expected a certificate chain and its unencrypted private key in PEM format' };
  }
}

/** Returns the PEM blocks whose label matches `type`, which is a regular expression. */
const pemBlocks = (pem: string, type: string): readonly string[] =>
  // oxlint-disable-next-line regex/linear-time -- the types are constants, and each scan stops at the next dash
  pem.match(new RegExp(`-----BEGIN ${type}-----[^-]+-----END ${type}-----`, 'g')) ?? [];

/** Returns a certificate's DNS names and its common name, in lower case. */
function hostNamesOf({ subjectAltName, subject }: X509Certificate): string[] {
  const text = `${subjectAltName}, ${subject}`.toLowerCase();
  return text.match(/(?<=dns:|cn=)[\w*.-]+/g) ?? [];
}
