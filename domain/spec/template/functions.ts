/**
 * The functions that templates can call: those of Go's text/template, and Swarm's `join`. The table `functions` at the end of the file
 * lists them by name. Their arguments are template values (`Any`), in which undefined is Go's nil. They throw a `CallError` with Go's
 * text, and the evaluation adds the position of the call.
 */
import { CallError } from './error.ts';
import { sprint, sprintf, sprintln } from './format.ts';
import {
  type Any,
  bool,
  compareStrings,
  indirect,
  int,
  isTrue,
  string,
  typeOf,
  utf8Bytes,
  type Value,
} from './value.ts';

/** The type of a parameter. `string` accepts only strings. */
type Parameter = 'string' | 'any';
export interface TemplateFunction {
  readonly parameters: readonly Parameter[];
  /** The type of further arguments, if the function is variadic. */
  readonly more?: Parameter;
  readonly run: (args: readonly Any[]) => Any;
}
/** Functions by the names under which templates call them. */
export type Functions = Readonly<Record<string, TemplateFunction>>;

const fail = (message: string): CallError => new CallError(message);

const text = (value: Any): string => (value?.kind === 'string' ? value.value : '');

function join(args: readonly Any[]): Any {
  const [separator, ...rest] = args.map(text);
  if (separator === undefined) throw fail('runtime error: slice bounds out of range [1:0]');
  return string(rest.join(separator));
}

/** Converts a value to an index into a string's bytes. Throws unless it is an integer from 0 to `end`. */
function indexOf(index: Any, end: number): number {
  if (index === undefined) throw fail('cannot index slice/array with nil');
  if (index.kind !== 'int') throw fail(`cannot index slice/array with type ${typeOf(index)}`);
  if (index.value < 0n || index.value > BigInt(end))
    throw fail(`index out of range: ${index.value}`);
  return Number(index.value);
}

/** Implements `index X K1 K2 …`, which is `X[K1][K2]…`. A map yields the entry or '', and a string yields a byte. */
function index([first, ...indexes]: readonly Any[]): Any {
  if (first === undefined) throw fail('index of untyped nil');
  let item: Value = first;
  for (const key of indexes) item = indexOnce(indirect(item) as Value, key);
  return item;
}

function indexOnce(item: Value, key: Any): Value {
  if (item.kind === 'map') {
    if (key === undefined) throw fail('value is nil; should be of type string');
    if (key.kind !== 'string') throw fail(`value has type ${typeOf(key)}; should be string`);
    return string(Object.hasOwn(item.value, key.value) ? (item.value[key.value] ?? '') : '');
  }
  if (item.kind !== 'string') throw fail(`can't index item of type ${typeOf(item)}`);
  const bytes = utf8Bytes(item.value);
  const byte = bytes[indexOf(key, bytes.length)];
  if (byte === undefined) throw fail('reflect: string index out of range');
  return { kind: 'int', type: 'uint8', value: BigInt(byte) };
}

/** Implements `slice X FROM TO`, which cuts a string at byte offsets. */
function slice([first, ...indexes]: readonly Any[]): Any {
  if (first === undefined) throw fail('slice of untyped nil');
  const item = indirect(first) as Value;
  if (indexes.length > 3) throw fail(`too many slice indexes: ${indexes.length}`);
  if (item.kind !== 'string') throw fail(`can't slice item of type ${typeOf(item)}`);
  if (indexes.length === 3) throw fail('cannot 3-index slice a string');
  const bytes = utf8Bytes(item.value);
  const [from = 0, to = bytes.length] = indexes.map((each) => indexOf(each, bytes.length));
  if (from > to) throw fail(`invalid slice index: ${from} > ${to}`);
  return string(new TextDecoder().decode(bytes.slice(from, to)));
}

function length([first]: readonly Any[]): Any {
  const item = indirect(first);
  if (item?.kind === 'string') return int(utf8Bytes(item.value).length);
  if (item?.kind === 'map') return int(Object.keys(item.value).length);
  throw fail(
    item === undefined
      ? 'reflect: call of reflect.Value.Type on zero Value'
      : `len of type ${typeOf(item)}`,
  );
}

/** The scalar kinds. A scalar can be compared only with a value of the same kind. */
const scalarKinds: ReadonlySet<Value['kind']> = new Set(['bool', 'int', 'float', 'string']);
const scalarKindOf = (value: Any): Value['kind'] | undefined =>
  value !== undefined && scalarKinds.has(value.kind) ? value.kind : undefined;

const incompatible = (a: Value, b: Value): CallError =>
  fail(`incompatible types for comparison: ${typeOf(a)} and ${typeOf(b)}`);

function isEqual(a: Any, b: Any): boolean {
  if (a === undefined || b === undefined) return a === b;
  if (scalarKindOf(a) !== scalarKindOf(b)) throw incompatible(a, b);
  if (a.kind === 'pointer' && b.kind === 'pointer') return a.to === b.to;
  const areScalars = 'value' in a && 'value' in b && a.kind !== 'map' && b.kind !== 'map';
  if (areScalars) return a.value === b.value;
  // Maps and structs remain. Go cannot compare a map, nor a struct that contains one.
  if (a.kind !== b.kind)
    throw fail(`non-comparable types ${sprint([a])}: ${typeOf(a)}, ${typeOf(b)}: ${sprint([b])}`);
  if (a.kind === 'map' || hasMap(a)) throw fail(`non-comparable type ${sprint([b])}: ${typeOf(b)}`);
  return typeOf(a) === typeOf(b) && sprint([a]) === sprint([b]);
}

const hasMap = (value: Value): boolean =>
  value.kind === 'struct' && [...value.fields.values()].some(({ kind }) => kind === 'map');

/** Implements `eq`, which is true if the first argument equals any of the others. */
function equal([first, ...others]: readonly Any[]): boolean {
  if (others.length === 0) throw fail('missing argument for comparison');
  return others.some((other) => isEqual(first, other));
}

/** Implements `lt`. Only two integers, two floats or two strings have an order. */
function isLess([a, b]: readonly Any[]): boolean {
  if (a === undefined || b === undefined || !scalarKindOf(a) || !scalarKindOf(b))
    throw fail('invalid type for comparison');
  if (a.kind === 'int' && b.kind === 'int') return a.value < b.value;
  if (a.kind === 'float' && b.kind === 'float') return a.value < b.value;
  if (a.kind === 'string' && b.kind === 'string') return compareStrings(a.value, b.value) < 0;
  if (a.kind === 'bool' && b.kind === 'bool') throw fail('invalid type for comparison');
  throw incompatible(a, b);
}

const isLessOrEqual = (args: readonly Any[]): boolean => isLess(args) || equal(args);

/** Returns the text of all arguments, as an action of a template would print them. */
const printed = (args: readonly Any[]): string =>
  sprint(args.map((value) => (value === undefined ? string('<no value>') : indirect(value))));

const htmlEscapes: Readonly<Record<string, string>> = {
  '\0': '\uFFFD',
  '"': '&#34;',
  "'": '&#39;',
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
};
const html = (source: string): string =>
  source.replaceAll(/[\0"'&<>]/g, (character) => htmlEscapes[character] ?? character);

function js(source: string): string {
  return source.replaceAll(/["'\\]|[<>&=]|\p{C}|(?! )\p{Z}/gu, (character) => {
    if (`"'\\`.includes(character)) return `\\${character}`;
    return `\\u${(character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0')}`;
  });
}

const urlQuery = (source: string): string =>
  encodeURIComponent(source)
    .replaceAll(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`)
    .replaceAll('%20', '+');

const comparison = (run: (args: readonly Any[]) => boolean): TemplateFunction => ({
  parameters: ['any', 'any'],
  run: (args) => bool(run(args)),
});
const escaper = (escape: (source: string) => string): TemplateFunction => ({
  parameters: [],
  more: 'any',
  run: (args) => string(escape(printed(args))),
});

/** The built-in functions. `and` and `or` are evaluated in expressions.ts, because they stop at the first argument that decides. */
export const functions: Functions = {
  and: { parameters: ['any'], more: 'any', run: (args) => args.at(-1) },
  or: { parameters: ['any'], more: 'any', run: (args) => args.at(-1) },
  not: { parameters: ['any'], run: ([value]) => bool(!isTrue(value)) },
  eq: { parameters: ['any'], more: 'any', run: (args) => bool(equal(args)) },
  ne: comparison((args) => !equal(args)),
  lt: comparison(isLess),
  le: comparison(isLessOrEqual),
  gt: comparison((args) => !isLessOrEqual(args)),
  ge: comparison((args) => !isLess(args)),
  len: { parameters: ['any'], run: length },
  index: { parameters: ['any'], more: 'any', run: index },
  slice: { parameters: ['any'], more: 'any', run: slice },
  join: { parameters: [], more: 'string', run: join },
  print: { parameters: [], more: 'any', run: (args) => string(sprint(args)) },
  println: { parameters: [], more: 'any', run: (args) => string(sprintln(args)) },
  printf: {
    parameters: ['string'],
    more: 'any',
    run: ([format, ...args]) => string(sprintf(text(format), args)),
  },
  html: escaper(html),
  js: escaper(js),
  urlquery: escaper(urlQuery),
};

/** Wraps a function from string to string as an additional template function. `run` may throw a `CallError`. */
export const ofText = (run: (text: string) => string): TemplateFunction => ({
  parameters: ['string'],
  run: ([value]) => string(run(text(value))),
});
