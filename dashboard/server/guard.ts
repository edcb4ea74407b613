import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';

/** The content security policy: nothing is loaded from another origin, and no text can become markup. */
const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
].join('; ');

/** The security headers of every response. */
export const safeHeaders: Readonly<Record<string, string>> = {
  'content-security-policy': policy,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'cache-control': 'no-store',
};

/** The loopback names of this machine. */
const loopbackNames = ['localhost', '127.0.0.1', '[::1]'];

/**
 * Reports whether a request's Host header names this server. This protects against DNS rebinding by other websites.
 * @param names additional names. Any port is accepted, because it may be forwarded
 */
export function isKnownHost(host: string | undefined, names: readonly string[]): boolean {
  const [, name = ''] = /^(\[[\da-f:.]+\]|[^:]+)(?::\d{1,5})?$/i.exec(host ?? '') ?? [];
  const wanted = name.toLowerCase();
  return (
    wanted !== '' && [...loopbackNames, ...names].some((known) => known.toLowerCase() === wanted)
  );
}

const digest = (text: string): Buffer => createHash('sha256').update(text).digest();

export const hasToken = ({ authorization = '' }: IncomingHttpHeaders, token: string): boolean =>
  timingSafeEqual(digest(authorization), digest(`Bearer ${token}`));
