/**
 * Requests to external CAs for decisions, which are synchronous. A decision runs twice: first with tools that record the requests and
 * assume success, then, after the requests, with their results.
 */
import type { CaTools, LocalCaTools, RootMaterial } from './ports.ts';

export type CaQuestion =
  | { readonly ask: 'answers'; readonly rootPem: string; readonly urls: readonly string[] }
  | {
      readonly ask: 'cross-sign';
      readonly rootPem: string;
      readonly urls: readonly string[];
      readonly newRoot: RootMaterial;
    };

/** Whether an external CA responds, or the certificate that it issued. */
export type CaAnswer = boolean | string | undefined;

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

const keyOf = (question: CaQuestion): string => JSON.stringify(question);

/** Records one command's requests to external CAs and their responses, and provides the `CaTools` for its two runs. */
export class CaInquiry {
  readonly #tools: LocalCaTools;
  readonly #questions = new Map<string, CaQuestion>();
  readonly #answers = new Map<string, CaAnswer>();

  constructor(tools: LocalCaTools) {
    this.#tools = withOneRoot(tools);
  }

  /** Returns the tools for the first run, whose result is discarded. They record each request and assume that it succeeds. */
  asking(): CaTools {
    const note = (question: CaQuestion): void => {
      this.#questions.set(keyOf(question), question);
    };
    return {
      ...this.#tools,
      externalAnswers: (rootPem, urls) => {
        note({ ask: 'answers', rootPem, urls });
        return true;
      },
      externalCrossSign: (rootPem, urls, newRoot) => {
        note({ ask: 'cross-sign', rootPem, urls, newRoot });
        return '';
      },
    };
  }

  get questions(): readonly CaQuestion[] {
    return [...this.#questions.values()];
  }

  answer(question: CaQuestion, answer: CaAnswer): void {
    this.#answers.set(keyOf(question), answer);
  }

  /**
   * Returns the tools for the second run and its repetitions, which replay the responses.
   * A request that the first run did not make, because the state has changed since, counts as failed.
   */
  knowing(): CaTools {
    return {
      ...this.#tools,
      externalAnswers: (rootPem, urls) =>
        this.#answers.get(keyOf({ ask: 'answers', rootPem, urls })) === true,
      externalCrossSign: (rootPem, urls, newRoot) => {
        const answer = this.#answers.get(keyOf({ ask: 'cross-sign', rootPem, urls, newRoot }));
        return typeof answer === 'string' ? answer : undefined;
      },
    };
  }
}
