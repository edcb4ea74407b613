import { limits } from '../../domain/common/limits.ts';
import { runsPlugin } from '../../domain/model/plugin.ts';
import type { Labels, TaskSpec } from '../../domain/model/spec.ts';
import { isRecord } from '../../domain/common/same-data.ts';
import { HttpError } from './errors.ts';

type Values = ReadonlyMap<string, boolean>;

/** Docker's list filters, `{"key":{"value":true}}` or the older `{"key":["value"]}` (swarm-compat §2.4). */
export class Filters {
  readonly #fields: ReadonlyMap<string, Values>;

  private constructor(fields: ReadonlyMap<string, Values>) {
    this.#fields = fields;
  }

  static parse(text: string): Filters {
    return text === '' ? new Filters(new Map()) : Filters.of(parseJson(text));
  }

  /** Builds filters from parsed JSON. Throws Docker's 400 if it has neither of the two forms. */
  static of(json: unknown): Filters {
    const fields = fieldsOf(json);
    if (fields === undefined) throw new HttpError(400, 'invalid filter');
    return new Filters(fields);
  }

  /** Throws a 400 for the first filter key that is not one of `keys`. */
  allow(...keys: readonly string[]): this {
    for (const key of this.#fields.keys())
      if (!keys.includes(key)) throw new HttpError(400, `invalid filter '${key}'`);
    return this;
  }

  get isEmpty(): boolean {
    return this.#fields.size === 0;
  }
  has(key: string): boolean {
    return this.#fields.has(key);
  }
  get(key: string): readonly string[] {
    return [...(this.#fields.get(key)?.keys() ?? [])];
  }

  /** Reports whether `value` equals one of the filter's values. A filter without values matches everything. */
  exact(key: string, value: string): boolean {
    const values = this.#fields.get(key);
    return values === undefined || values.size === 0 || values.get(value) === true;
  }
  /** Reports whether `value` starts with one of the filter's values. A filter without values matches everything. */
  prefix(key: string, value: string): boolean {
    const values = this.#fields.get(key);
    if (values === undefined || values.size === 0) return true;
    if (typeof value !== 'string') return false;
    for (const start of values.keys()) if (value.startsWith(start)) return true;
    return false;
  }
  /** Reports whether one of the filter's values equals `value` or matches it as a regular expression, or the filter has no values. */
  match(key: string, value: string): boolean {
    if (this.exact(key, value)) return true;
    if (value.length > limits.filterMatchedLengthMax) return false;
    return this.get(key).some((text) => patternOf(text)?.test(value) === true);
  }
  /** Reports whether a task spec matches the `runtime` filter. Without that filter, only container runtimes match. */
  runtime(spec: Pick<TaskSpec, 'Runtime'>): boolean {
    const runtime = runsPlugin(spec) ? 'plugin' : 'container';
    const wanted = this.get('runtime');
    return wanted.length === 0 ? runtime === 'container' : wanted.includes(runtime);
  }
  /** Reports whether the labels satisfy every `k` and `k=v` of the filter. For a repeated `k` the last one counts; `k=` equals `k`. */
  labels(key: string, labels: Labels): boolean {
    const wanted = new Map<string, string>();
    for (const pair of this.#fields.get(key)?.keys() ?? []) {
      const at = pair.indexOf('=');
      wanted.set(at === -1 ? pair : pair.slice(0, at), at === -1 ? '' : pair.slice(at + 1));
    }
    for (const [name, value] of wanted)
      if (!Object.hasOwn(labels, name) || (value !== '' && labels[name] !== value)) return false;
    return true;
  }
}

/** Compiles a regular expression, or returns undefined if it is invalid. Throws if it could keep the matcher busy forever. */
function patternOf(text: string): RegExp | undefined {
  const repeats = text.match(/[*+?{]/g)?.length ?? 0;
  if (repeats > limits.filterRepeatsMax || /\)[*+?{]/.test(text))
    throw new HttpError(
      400,
      `invalid filter value ${JSON.stringify(text)}: an expression may repeat ${limits.filterRepeatsMax} parts, and no groups`,
    );
  // The alternatives of successive groups multiply. One list of them, however long, takes linear time.
  const ways = text.split(/[()]/).reduce((product, part) => product * part.split('|').length, 1);
  if (ways > Math.max(limits.filterAlternativesMax, text.length))
    throw new HttpError(
      400,
      `invalid filter value ${JSON.stringify(text)}: too many groups have alternatives`,
    );
  try {
    // oxlint-disable-next-line regex/linear-time -- Docker accepts a client's pattern; its repeats and alternatives are limited above
    return new RegExp(text);
  } catch {
    return undefined;
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** Reads filters in either form, or returns undefined. The forms cannot be mixed. As in Go, null is the zero value at each level. */
function fieldsOf(json: unknown): ReadonlyMap<string, Values> | undefined {
  if (json === null) return new Map();
  if (!isRecord(json)) return undefined;
  const all = Object.values(json).filter((value) => value !== null);
  if (!all.every(isFlagMap) && !all.every(isTextList)) return undefined;
  return new Map(Object.entries(json).map(([key, value]) => [key, valuesOf(value)]));
}

const isFlagMap = (value: unknown): boolean =>
  isRecord(value) && Object.values(value).every((on) => typeof on === 'boolean' || on === null);

const isTextList = (value: unknown): boolean =>
  Array.isArray(value) && value.every((text) => typeof text === 'string' || text === null);

const valuesOf = (value: unknown): Values =>
  Array.isArray(value)
    ? new Map(value.map((text: string | null) => [text ?? '', true]))
    : new Map(Object.entries(value ?? {}).map(([text, on]) => [text, on === true]));
