import { errorText } from '../domain/common/errors.ts';
import type { Lookup, LookupFailure } from '../domain/orchestration/images/unresolved-tag.ts';
import { shellWord } from '../domain/common/shell.ts';
import { registryHostOf } from '../domain/spec/image.ts';
import { timeoutSignal } from '../lib/clock.ts';
import { hasStatus } from './docker-errors.ts';
import type { EngineClient } from './engine-client.ts';

type Engine = Pick<EngineClient, 'send'>;

const registryLimitMs = 60_000;
const lookupLimitMs = 10_000;

/** Returns the address by which a login names this registry. */
export const serverAddressOf = (host: string): string =>
  host === 'docker.io' ? 'https://index.docker.io/v1/' : host;

/** Has the engine log in to a registry. Rejects if that fails. */
export const verifyLogin = (
  engine: Engine,
  login: object,
  limitMs = registryLimitMs,
): Promise<unknown> =>
  engine.send({ method: 'POST', path: '/auth', body: login, signal: timeoutSignal(limitMs) });

/** Verifies an encoded credential with the image's registry, whatever address it names. Without one, the engine would use Docker Hub. */
export async function verifyCredential(
  engine: Engine,
  image: string,
  auth: string,
  limitMs = lookupLimitMs,
): Promise<void> {
  const login = JSON.parse(Buffer.from(auth, 'base64url').toString()) as object;
  const serveraddress = serverAddressOf(registryHostOf(image));
  await verifyLogin(engine, { ...login, serveraddress }, limitMs);
}

/** Resolves with the digest and platforms of an image, from its registry. */
export const inspectDistribution = (
  engine: Engine,
  image: string,
  registryAuth: string,
  limitMs = registryLimitMs,
): Promise<unknown> =>
  engine.send({
    path: `/distribution/${encodeURIComponent(image)}/json`,
    registryAuth,
    signal: timeoutSignal(limitMs),
  });

/** Patterns that classify registry errors. The engine reports many of them with status 500, so only the text distinguishes them. */
const failureTexts = {
  refused:
    /(?:^|: )(?:unauthorized|denied)(?:[:\s]|$)|access denied|no basic auth|HTTP 40[13] |401 Unauthorized|403 Forbidden/,
  // "404 page not found" comes from a proxy whose registry is down.
  missing: /manifest unknown|no such manifest|(?<!page )not found|HTTP 404 /,
} as const;

export function lookupFailureOf(error: unknown): LookupFailure {
  if (hasStatus(error, 401) || hasStatus(error, 403)) return 'refused';
  if (hasStatus(error, 404)) return 'missing';
  if (hasStatus(error, 429)) return 'unavailable';
  if (failureTexts.refused.test(errorText(error))) return 'refused';
  return failureTexts.missing.test(errorText(error)) ? 'missing' : 'unavailable';
}

interface Distribution {
  readonly Descriptor: { readonly digest: string };
  readonly Platforms?: readonly { readonly architecture: string; readonly os: string }[] | null;
}

/** Resolves an image as the docker CLI does. Never rejects, and drops the registry's error, which may quote the credential. */
export async function lookUpImage(engine: Engine, image: string, auth: string): Promise<Lookup> {
  try {
    const found = (await inspectDistribution(engine, image, auth, lookupLimitMs)) as Distribution;
    const Image = `${image.split('@', 1)[0]}@${found.Descriptor.digest}`;
    // Nodes report a variant, such as armv7l, which "arm" would not match.
    const Platforms = found.Platforms?.map(({ architecture, os }) => ({
      ...(architecture !== 'arm' && { Architecture: architecture }),
      OS: os,
    }));
    return { outcome: 'found', image: { Image, Platforms } };
  } catch (error) {
    return { outcome: lookupFailureOf(error) };
  }
}

/** Adds the remedy to the error of a pull that the registry has refused. */
export const withLoginAdvice = (image: string, failure: string): string =>
  failureTexts.refused.test(failure)
    ? `${failure} (if the image is private, run "natswarm registry login ${shellWord(registryHostOf(image))}")`
    : failure;
