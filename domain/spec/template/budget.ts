import { limits } from '../../common/limits.ts';
import { TemplateError } from './error.ts';

/** Characters that cost as much as one step of the evaluation. */
const charactersPerStep = 64;

/** Limits the evaluation of templates, because endless loops and recursion would block the leader. */
export class TemplateBudget {
  #steps = 0;
  #characters = 0;

  /** Charges one evaluation step and the characters that it produced. Throws once a limit is exceeded. */
  spend(characters: number): void {
    this.#steps += 1 + characters / charactersPerStep;
    this.#characters += characters;
    if (this.#steps > limits.templateStepsMax)
      throw new TemplateError(
        `the expansion takes more than ${limits.templateStepsMax} steps; natswarm allows no more`,
      );
    if (this.#characters > limits.specBytesMax)
      throw new TemplateError('the expansion is too large');
  }
}
