import { HttpError } from './errors.ts';

/** The newest API version whose swarm part natswarm supports, and Docker 28's oldest. */
export const newestVersion = '1.51';
export const oldestVersion = '1.24';

/** Matches a version prefix. It has the `s` flag because paths may contain line breaks. */
const prefix = /^\/v([0-9.]+)(\/.*)$/s;

/** Splits `/v1.51/services` into version and rest; '' for no version. */
export function splitVersion(path: string): { readonly version: string; readonly path: string } {
  const match = prefix.exec(path);
  return { version: match?.[1] ?? '', path: match?.[2] ?? path };
}

/** Compares two API versions component by component, and returns a negative number, zero or a positive number. */
export function compareVersions(a: string, b: string): number {
  if (a === b) return 0;
  const left = a.split('.').map(Number);
  const right = b.split('.').map(Number);
  for (let i = 0; i < Math.max(left.length, right.length); i++) {
    const difference = (left[i] ?? 0) - (right[i] ?? 0);
    if (difference !== 0) return difference;
  }
  return 0;
}

export const isBefore = (version: string, other: string): boolean =>
  compareVersions(version, other) < 0;

/** Throws Docker's 400 unless `version` lies in the range. */
export function checkApiVersion(version: string, min: string, max: string): void {
  if (isBefore(version, min))
    throw new HttpError(
      400,
      `client version ${version} is too old. Minimum supported API version is ${min}, please upgrade your client to a newer version`,
    );
  if (isBefore(max, version))
    throw new HttpError(
      400,
      `client version ${version} is too new. Maximum supported API version is ${max}`,
    );
}

/** The fields of the engine's `GET /version` response that natswarm reads. */
export interface EngineVersion {
  readonly ApiVersion?: string;
  readonly Components?: readonly { readonly Details?: { readonly ApiVersion?: string } }[] | null;
}

/** Returns the engine's version response with its API version, and that of each component, capped at `newest`. */
export function cappedVersion(response: EngineVersion, newest: string): EngineVersion {
  const capped = <T extends { readonly ApiVersion?: string }>(part: T): T =>
    part.ApiVersion !== undefined && isBefore(newest, part.ApiVersion)
      ? { ...part, ApiVersion: newest }
      : part;
  const { Components } = response;
  return {
    ...capped(response),
    ...(Components && {
      Components: Components.map((one) =>
        one.Details === undefined ? one : { ...one, Details: capped(one.Details) },
      ),
    }),
  };
}
