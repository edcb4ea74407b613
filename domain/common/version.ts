/** Set by deploy/bundle.js. */
declare const NATSWARM_VERSION: string | undefined;

/** The version and commit of this build, such as `0.1.0+584065b`; empty when running from source. */
export const builtVersion: string = typeof NATSWARM_VERSION === 'string' ? NATSWARM_VERSION : '';

/**
 * Returns the engine version that a node reports, with natswarm's own, because `docker node ls` shows no other field:
 * `28.5.2+natswarm-0.1.0.584065b`. Comparisons of versions ignore the part after the plus sign.
 */
export const versionShown = (engine: string, natswarm: string): string =>
  natswarm === ''
    ? engine
    : `${engine}${engine.includes('+') ? '.' : '+'}natswarm-${natswarm.replace('+', '.')}`;

/** The oldest release of a daemon that the CLI and the SDK work with. Its feature level is `floorLevel`. */
export const floorVersion = '0.7';

export const outdatedManagersText = `the swarm runs a natswarm older than ${floorVersion}, which this version does not support; run "natswarm node upgrade" to upgrade its nodes`;
