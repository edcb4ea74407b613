/**
 * Requests to external CAs for decisions, which are synchronous. A decision runs twice: first with tools that record the requests and
 * assume success, then, after the requests, with their results.
 */
import type { CaTools, LocalCaTools, RootMaterial } from './ports.ts';

export type ExternalCaRequest =
  | { readonly kind: 'reachable'; readonly rootPem: string; readonly urls: readonly string[] }
  | {
      readonly kind: 'cross-sign';
      readonly rootPem: string;
      readonly urls: readonly string[];
      readonly newRoot: RootMaterial;
    };

/** The result of a request: an external CA is reachable, one has issued the cross-signed certificate, or all have failed. */
export type ExternalCaResponse = 'reachable' | { readonly certPem: string } | 'failed';

/** Returns tools whose `newRoot` always returns the same root. Both runs must use it, because an external CA signs the first run's. */
function withOneRoot(tools: LocalCaTools): LocalCaTools {
  let made: RootMaterial | undefined;
  return {
    normalize: tools.normalize,
    readRoot: (certPem, keyPem) => tools.readRoot(certPem, keyPem),
    issuerOf: (rootPem) => tools.issuerOf(rootPem),
    crossSign: (signer, certPem) => tools.crossSign(signer, certPem),
    newRoot: () => (made ??= tools.newRoot()),
  };
}

const keyOf = (request: ExternalCaRequest): string => JSON.stringify(request);

/** Records one command's requests to external CAs and their responses, and provides the `CaTools` for its two runs. */
export class ExternalCaCalls {
  readonly #tools: LocalCaTools;
  readonly #requests = new Map<string, ExternalCaRequest>();
  readonly #responses = new Map<string, ExternalCaResponse>();

  constructor(tools: LocalCaTools) {
    this.#tools = withOneRoot(tools);
  }

  /** Returns the tools for the first run, whose result is discarded. They record each request and assume that it succeeds. */
  recordingTools(): CaTools {
    const record = (request: ExternalCaRequest): void => {
      this.#requests.set(keyOf(request), request);
    };
    return {
      ...this.#tools,
      externalResponds: (rootPem, urls) => {
        record({ kind: 'reachable', rootPem, urls });
        return true;
      },
      externalCrossSign: (rootPem, urls, newRoot) => {
        record({ kind: 'cross-sign', rootPem, urls, newRoot });
        return '';
      },
    };
  }

  get requests(): readonly ExternalCaRequest[] {
    return [...this.#requests.values()];
  }

  setResponse(request: ExternalCaRequest, response: ExternalCaResponse): void {
    this.#responses.set(keyOf(request), response);
  }

  /**
   * Returns the tools for the second run and its repetitions, which replay the responses.
   * A request that the first run did not make, because the state has changed since, counts as failed.
   */
  replayingTools(): CaTools {
    return {
      ...this.#tools,
      externalResponds: (rootPem, urls) =>
        this.#responses.get(keyOf({ kind: 'reachable', rootPem, urls })) === 'reachable',
      externalCrossSign: (rootPem, urls, newRoot) => {
        const response = this.#responses.get(keyOf({ kind: 'cross-sign', rootPem, urls, newRoot }));
        return typeof response === 'object' ? response.certPem : undefined;
      },
    };
  }
}
