import { createHash } from 'node:crypto';
import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import acme from 'acme-client';
import { errorText } from '../../domain/common/errors.ts';
import type { AcmeAccount, AcmeSettings, Registration } from '../../domain/model/proxy.ts';
import {
  type AcmeProblem,
  explainProblem,
  explainRegistration,
} from '../../domain/proxy/acme-errors.ts';
import type { OrderResult, OrderSteps } from '../../domain/proxy/certificates.ts';
import { generateKeys, privateKeyToPem } from '../keys.ts';
import { readSiteCertificate } from '../site-certificate.ts';

export { readSiteCertificate as read };

/* Orders the HTTPS proxy's certificates from an ACME CA, such as Let's Encrypt. */

/** An error response of the CA. */
class Refusal extends Error {
  readonly problem: AcmeProblem;

  constructor({ type, detail, waitMs }: AcmeProblem) {
    super(String(detail));
    this.problem = { type: String(type), detail: this.message, waitMs };
  }
}

/** The pause between nonce requests. Let's Encrypt allows 20 per second, and the library fetches one for each request. */
const nonceEveryMs = 70;
/** Limits for the pauses that an overloaded CA requests. A longer pause fails the order. */
const pauses = { countMax: 8, firstMs: 1_000, maxMs: 30_000 } as const;

let nextNonceAt = 0;

// The library's own interceptors would sleep through rate limits, and lose the types of errors. They are replaced by interceptors that
// throw a `Refusal`, so that the caller decides when to retry.
Object.assign(acme.axios.defaults, { timeout: 20_000, maxContentLength: 2 ** 20 });
acme.axios.interceptors.request.clear();
acme.axios.interceptors.response.clear();
acme.axios.interceptors.request.use(async (request) => {
  // The only HEAD requests are those for nonces. Each one reserves the next free time, and waits for it.
  if (request.method !== 'head') return request;
  const waitMs = Math.max(0, nextNonceAt - performance.now());
  nextNonceAt = performance.now() + waitMs + nonceEveryMs;
  await sleep(waitMs);
  return request;
});
acme.axios.interceptors.response.use(async (response) => {
  const { status, headers, data, config } = response;
  const { type = '', detail = `status ${status}` } = (data || {}) as AcmeProblem;
  // The library itself repeats a request whose nonce was rejected.
  if (status < 400 || type.endsWith(':badNonce')) return response;
  const waitMs = retryAfterMs(String(headers['retry-after']));
  const isOverloaded = status === 503;
  const isLongWait = waitMs > pauses.maxMs;
  // The number of retries so far is stored in the request's configuration.
  const { repeats = 0 } = config as { repeats?: number };
  if (isOverloaded && !isLongWait && repeats < pauses.countMax) {
    await sleep(waitMs > 0 ? waitMs : pauses.firstMs);
    return acme.axios.request(Object.assign(config, { repeats: repeats + 1 }));
  }
  const isRateLimited = status === 429 || (isOverloaded && isLongWait);
  throw new Refusal({ type: isRateLimited ? 'rateLimited' : type, detail, waitMs });
});

/** Converts a Retry-After header, which is a number of seconds or a date, to ms. Returns NaN for any other text. */
const retryAfterMs = (header: string): number =>
  Number(header) * 1_000 || Date.parse(header) - Date.now();

const problemOf = (error: unknown): AcmeProblem =>
  error instanceof Refusal ? error.problem : { detail: errorText(error) };

const newKeyPem = (): string => privateKeyToPem(generateKeys().privateKey);

/** Generates an account key and its JWK thumbprint. The CA is not contacted. */
export function newAccount(): AcmeAccount {
  const keyPem = newKeyPem();
  const thumbprint = createHash('sha256')
    .update(JSON.stringify(acme.crypto.getJwk(keyPem)))
    .digest('base64url');
  return { keyPem, thumbprint };
}

/** Creates the account, or updates its contact. */
async function registeredClient(settings: AcmeSettings & AcmeAccount): Promise<acme.Client> {
  const { Email, Directory, Roots, keyPem } = settings;
  acme.axios.defaults.httpsAgent = Roots ? new Agent({ ca: Roots }) : undefined;
  const client = new acme.Client({
    directoryUrl: Directory,
    accountKey: keyPem,
    backoffMin: 500,
    backoffMax: 10_000,
    backoffAttempts: 15,
  });
  await client.createAccount({ termsOfServiceAgreed: true, contact: [`mailto:${Email}`] });
  return client;
}

/** Registers the account with the CA. A failure is returned as the result, with an explanation. */
export const register = (settings: AcmeSettings & AcmeAccount): Promise<Registration> =>
  registeredClient(settings).then(
    () => ({ state: 'valid' }),
    (error: unknown) => explainRegistration(problemOf(error)),
  );

/** Orders a certificate by HTTP-01. Never rejects. */
export async function order(
  host: string,
  settings: AcmeSettings & AcmeAccount,
  steps: OrderSteps,
): Promise<OrderResult> {
  try {
    const client = await registeredClient(settings);
    const placed = await client.createOrder({ identifiers: [{ type: 'dns', value: host }] });
    await authorize(client, placed, steps);
    const [key, request] = await acme.crypto.createCsr({ altNames: [host] }, newKeyPem());
    if (!steps.canStore()) return { error: 'the leader changed during the order' };
    const chain = await client.getCertificate(await client.finalizeOrder(placed, request));
    return readSiteCertificate(host, `${chain}\n${String(key)}`, Date.now());
  } catch (error) {
    return explainProblem(host, problemOf(error));
  }
}

/** Publishes the HTTP-01 challenge if it is pending, and waits for the CA to validate the order. Throws the challenge's error, if any. */
async function authorize(
  client: acme.Client,
  placed: acme.Order,
  steps: OrderSteps,
): Promise<void> {
  const lookUp = async () => {
    const [authorization] = await client.getAuthorizations(placed);
    return authorization?.challenges.find(({ type }) => type === 'http-01');
  };
  const challenge = await lookUp();
  if (challenge?.status === 'pending') {
    await steps.publish(challenge.token);
    await client.completeChallenge(challenge);
  }
  await client.waitForValidStatus(placed).catch(async (error: unknown) => {
    const problem = (await lookUp())?.error;
    throw problem ? new Refusal(problem) : error;
  });
}
