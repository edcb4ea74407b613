import type { IncomingHttpHeaders } from 'node:http';
import { isBefore, newestVersion, oldestVersion } from './http/version.ts';

export type HeaderMap = Readonly<Record<string, string>>;

/** How the API presents itself: like its engine, by the last answer of it. */
export class EngineIdentity {
  /** Newest API version that both the engine and natswarm's own routes speak. */
  maxVersion = newestVersion;
  minVersion = oldestVersion;
  /** For every answer of natswarm. */
  headers: HeaderMap = {
    'Api-Version': newestVersion,
    'Docker-Experimental': 'false',
    Ostype: 'linux',
    Server: 'Docker/28.5.2 (linux)',
  };
  /** In addition, for answers to a ping. */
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

  /** The engine's own oldest version, from its /version. */
  learnOldest(version: unknown): void {
    if (typeof version !== 'string' || !/^[0-9.]+$/.test(version)) return;
    this.minVersion = isBefore(oldestVersion, version) ? version : oldestVersion;
  }
}

const text = (value: string | string[] | undefined, otherwise: string): string =>
  typeof value === 'string' ? value : otherwise;
