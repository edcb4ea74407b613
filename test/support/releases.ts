// The releases whose programs, interfaces and states test/fixtures records.

export interface Release {
  /** Names its fixtures. */
  readonly commit: string;
  /** From its package.json. */
  readonly version: string;
  /** The highest feature level that it supports. */
  readonly level: number;
}

/** Oldest first. */
export const recordedReleases = [
  { commit: '8ddd89b', version: '0.0.0', level: 0 },
  { commit: '1506cad', version: '0.0.0', level: 8 },
  { commit: 'dd4c27b6', version: '0.1.0', level: 20 },
  { commit: '60a07b41', version: '0.1.0', level: 22 },
  { commit: '4b02f0cd', version: '0.1.0', level: 23 },
  { commit: '6a5cef79', version: '0.2.0', level: 24 },
  { commit: '9b3a56a3', version: '0.3.0', level: 25 },
  { commit: '2ba1786b', version: '0.4.0', level: 26 },
  { commit: '4c47de7e', version: '0.5.0', level: 27 },
  { commit: '5ab45661', version: '0.6.0', level: 28 },
  { commit: 'a0ca1ec2', version: '0.7.0', level: 29 },
] as const satisfies readonly Release[];

export const releases: readonly string[] = recordedReleases.map(({ commit }) => commit);

export const latestRelease = releases.at(-1) as string;
