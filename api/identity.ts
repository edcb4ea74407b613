import type { IncomingHttpHeaders } from 'node:http';
import { isBefore, newestVersion, oldestVersion } from './http/version.ts';

export type HeaderMap = Readonly<Record<string, string>>;

/** The versions and headers with which the API presents itself. They mirror the engine's latest response. */
export class EngineIdentity {
  /** Newest API version that both the engine and natswarm's own routes speak. */
  maxVersion = newestVersion;
  minVersion = oldestVersion;
  /** Headers for every response that natswarm generates itself. */
  headers: HeaderMap = {
    'Api-Version': newestVersion,
    'Docker-Experimental': 'false',
    Ostype: 'linux',
    Server: 'Docker/28.5.2 (linux)',
  };
  /** Additional headers for responses to a ping. */
  pingHeaders: HeaderMap = { 'Builder-Version': '2' };

  learn(headers: IncomingHttpHeaders): void {
    const version = headers['api-version'];
    if (typeof version !== 'string' || !/^[0-9.]+$/.test(version)) return;
    this.maxVersion = isBefore(version, newestVersion) ? version : newestVersion;
    this.headers = {
      'Api-Version': this.maxVersion,
      'Docker-Experimental': text(headers['docker-experimental'], 'false'),
      Ostype: text(headers['ostype'], 'linux'),
      Server: text(headers['server'], this.headers['Server'] ?? ''),
    };
    const builder = headers['builder-version'];
    this.pingHeaders = typeof builder === 'string' ? { 'Builder-Version': builder } : {};
  }

  /** Records the engine's minimum API version, from its `/version` response. */
  learnOldest(version: unknown): void {
    if (typeof version !== 'string' || !/^[0-9.]+$/.test(version)) return;
    this.minVersion = isBefore(oldestVersion, version) ? version : oldestVersion;
  }
}

const text = (value: string | string[] | undefined, otherwise: string): string =>
  typeof value === 'string' ? value : otherwise;
