/** A newer natswarm wrote the data, and skipping unknown parts could lose them. `message` names the version to install. */
export class Incompatible extends Error {
  override readonly name = 'Incompatible';

  /** Creates the error. `found` describes the data that was found, and what this natswarm supports. */
  constructor(found: string) {
    super(`${found}: install a natswarm that is at least as new as the one that wrote it`);
  }
}

/** A versioned format for stored or sent data. */
export interface Format {
  /** Its name in error messages. */
  readonly what: string;
  /** The version that this natswarm writes. */
  readonly version: number;
  /** Migration steps by old version. Each returns the fields that change in the next version. Steps of released versions must stay. */
  readonly upgrades: Readonly<Record<number, (old: object) => object>>;
}

/** The version of data from before formats had versions. */
export const unversioned = 0;

/** Upgrades content to the present version. Throws `Incompatible` for an unknown version. */
export function upgraded<T extends object>(format: Format, version: number, content: T): T {
  let current = content;
  for (let at = version; at !== format.version; at++) {
    const step = format.upgrades[at];
    if (step === undefined) throw new Incompatible(foundText(format, version));
    current = { ...current, ...step(current) };
  }
  return current;
}

function foundText({ what, version, upgrades }: Format, found: number): string {
  const older = Object.keys(upgrades).map(Number);
  const known = older.length === 0 ? `${version} only` : `${Math.min(...older)} to ${version}`;
  return `the ${what} is of version ${found}, and this natswarm reads version ${known}`;
}

/** Throws `Incompatible` for objects of an unknown kind, which a newer natswarm stored. */
export function refuseKind(what: string, kind: string): never {
  throw new Incompatible(
    `the ${what} holds objects of the kind "${kind}", which this natswarm does not know`,
  );
}
