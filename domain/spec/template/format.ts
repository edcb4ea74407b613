/**
 * Go's fmt for the values of templates: Sprint, Sprintln and Sprintf.
 *
 * A format consists of text and "directives" such as `%-8.2f`, whose last letter is the "verb". The verb `v` prints any value in its
 * default form. A width or precision may be `*`, which takes it from an argument, and `[n]` selects the nth argument.
 */
import { limits } from '../../common/limits.ts';
import { CallError, unsupported } from './error.ts';
import { type Directive, formatFloat, formatInteger, formatString, pad } from './format-scalar.ts';
import { type Nil, type Struct, sortedEntries, string, typeOf, type Value } from './value.ts';

const noModifiers: Directive = { flags: '', width: undefined, precision: undefined };

/** Joins pieces up to a size limit, because widths and repeated arguments could produce more text than memory holds. */
class Output {
  text = '';

  add(piece: string): void {
    this.text += piece;
    if (this.text.length > limits.specBytesMax) throw new CallError('the expansion is too large');
  }
}

/** Formats values like Go's `Sprint`, which puts a space between two values if neither is a string. */
export function sprint(values: readonly (Value | Nil)[]): string {
  const out = new Output();
  for (const [i, value] of values.entries()) {
    const before = values[i - 1];
    if (i > 0 && before?.kind !== 'string' && value?.kind !== 'string') out.add(' ');
    out.add(show(value, 'v', noModifiers));
  }
  return out.text;
}

/** Formats values like Go's `Sprintln`: separated by spaces, and followed by a newline. */
export function sprintln(values: readonly (Value | Nil)[]): string {
  const out = new Output();
  for (const [i, value] of values.entries())
    out.add((i > 0 ? ' ' : '') + show(value, 'v', noModifiers));
  return `${out.text}\n`;
}

/** Formats values like Go's `Sprintf`. As in Go, a wrong verb or argument count appears in the output, such as `%!d(MISSING)`. */
export function sprintf(template: string, values: readonly (Value | Nil)[]): string {
  const args = new Arguments(values);
  const out = new Output();
  let at = 0;
  for (const match of template.matchAll(directive)) {
    out.add(template.slice(at, match.index));
    out.add(formatDirective(match, args));
    at = match.index + match[0].length;
  }
  out.add(template.slice(at));
  const extra = args.unused();
  if (extra.length === 0) return out.text;
  for (const [i, value] of extra.entries()) {
    const separator = i === 0 ? '%!(EXTRA ' : ', ';
    out.add(separator + (value === undefined ? '<nil>' : withTypeName(value)));
  }
  return `${out.text})`;
}

const withTypeName = (value: Value): string => `${typeOf(value)}=${show(value, 'v', noModifiers)}`;

/** A directive: `%`, flags, width, precision, verb; an argument's number may stand before each of the last three. */
const directive =
  /%([-+# 0]*)((?:\[[^\]]*\])?)(\*|\d+)?(?:(\.)((?:\[[^\]]*\])?)(\*|\d+)?)?((?:\[[^\]]*\])?)(.?)/gsu;

/** Reads the arguments of one format in their order, or in that of explicit indexes (`[n]`). */
class Arguments {
  readonly #values: readonly (Value | Nil)[];
  #next = 0;
  #isReordered = false;
  #hasBadIndex = false;

  constructor(values: readonly (Value | Nil)[]) {
    this.#values = values;
  }

  /** Starts the next directive, which an invalid index in the previous one does not affect. */
  begin(): void {
    this.#hasBadIndex = false;
  }

  /** Applies an explicit index: `[n]` makes argument n the next one. */
  selectIndex(index: string): void {
    if (index === '') return;
    this.#isReordered = true;
    const number = /^\[(\d+)\]$/.exec(index)?.[1];
    const wanted = Number(number ?? 0);
    if (wanted < 1 || wanted > this.#values.length) this.#hasBadIndex = true;
    else this.#next = wanted - 1;
  }

  /** Consumes the next argument, or returns Go's word for why there is none. */
  take(): { readonly value: Value | Nil } | 'BADINDEX' | 'MISSING' {
    if (this.#hasBadIndex) return 'BADINDEX';
    if (this.#next >= this.#values.length) return 'MISSING';
    return { value: this.#values[this.#next++] };
  }

  /** Returns the arguments that no directive has used. If any was selected by its index, none counts as unused. */
  unused(): readonly (Value | Nil)[] {
    return this.#isReordered ? [] : this.#values.slice(this.#next);
  }
}

/** Returns a width or precision: the given number, or the next argument for `*`. An invalid one is NaN. */
function sizeOf(source: string, args: Arguments): number {
  if (source !== '*') return bounded(Number(source));
  const taken = args.take();
  const value = typeof taken === 'object' ? taken.value : undefined;
  return value?.kind === 'int' ? bounded(Number(value.value)) : Number.NaN;
}

const bounded = (size: number): number =>
  Math.abs(size) <= limits.templatePaddingMax ? size : Number.NaN;

/** Formats one directive with its arguments. */
function formatDirective(match: readonly (string | undefined)[], args: Arguments): string {
  const [
    ,
    flags = '',
    widthIndex = '',
    widthText,
    point,
    precisionIndex = '',
    precisionText,
    valueIndex = '',
    verb = '',
  ] = match;
  args.begin();
  args.selectIndex(widthIndex);
  const width = widthText === undefined ? undefined : sizeOf(widthText, args);
  args.selectIndex(precisionIndex);
  const precision = precisionText === undefined ? undefined : sizeOf(precisionText, args);
  args.selectIndex(valueIndex);
  let errors = '';
  if (Number.isNaN(width)) errors += '%!(BADWIDTH)';
  if (Number.isNaN(precision)) errors += '%!(BADPREC)';
  if (verb === '') return `${errors}%!(NOVERB)`;
  if (verb === '%') return `${errors}%`;
  const taken = args.take();
  if (typeof taken === 'string') return `${errors}%!${verb}(${taken})`;
  // A negative width, which only `*` can give, pads on the right like the flag `-`.
  const isWidthNegative = width !== undefined && width < 0;
  const format: Directive = {
    flags: isWidthNegative ? `${flags}-` : flags,
    width: width === undefined || Number.isNaN(width) ? undefined : Math.abs(width),
    precision: point === undefined ? undefined : precisionOf(precision),
  };
  return errors + show(taken.value, verb, formatOfVerb(format, verb));
}

/** Returns the precision after a point. A point alone means 0, and an invalid or negative precision means none. */
const precisionOf = (precision = 0): number | undefined => (precision >= 0 ? precision : undefined);

/** Returns the directive to use for a verb. With `%v`, the flags `#` and `+` have a special meaning. */
function formatOfVerb(format: Directive, verb: string): Directive {
  if (verb !== 'v') return format;
  const { flags } = format;
  return {
    ...format,
    flags: flags.replaceAll(/[#+]/g, ''),
    goSyntax: flags.includes('#'),
    fieldNames: flags.includes('+'),
  };
}

/** Returns Go's error text for a value that does not fit its verb, such as `%!d(string=a)`. */
function badVerb(value: Value | Nil, verb: string, format: Directive): string {
  if (value === undefined) return `%!${verb}(<nil>)`;
  return `%!${verb}(${typeOf(value)}=${show(value, 'v', format)})`;
}

/**
 * Formats one value with a verb.
 * @param isInside whether the value is part of a struct or map
 */
function show(value: Value | Nil, verb: string, format: Directive, isInside = false): string {
  if (value === undefined)
    return verb === 'v' || verb === 'T' ? pad('<nil>', format) : badVerb(value, verb, format);
  if (verb === 'T' && !isInside) return formatString(typeOf(value), 's', format) as string;
  const text = showKind(value, verb, format, isInside);
  return text ?? badVerb(value, verb, format);
}

/** Formats a value by its kind. Returns undefined if the verb does not apply to that kind. */
function showKind(value: Value, verb: string, format: Directive, isInside: boolean) {
  switch (value.kind) {
    case 'string':
      return formatString(value.value, verb, format);
    case 'bool':
      return verb === 't' || verb === 'v' ? pad(String(value.value), format) : undefined;
    case 'int':
      return formatInteger(value, verb, format);
    case 'float':
      return formatFloat(value.value, verb, format);
    case 'map':
      return showMap(value, verb, format);
    case 'struct':
      return showStruct(value, verb, format);
    case 'pointer':
      if (verb === 'p' || isInside) throw new CallError(unsupported('addresses are'));
      return `&${showStruct(value.to, verb, format)}`;
  }
}

function showMap(map: Extract<Value, { kind: 'map' }>, verb: string, format: Directive): string {
  const showText = (text: string): string => show(string(text), verb, format, true);
  const entries = sortedEntries(map.value).map(
    ([key, value]) => `${showText(key)}:${showText(value)}`,
  );
  if (format.goSyntax === true) return `map[string]string{${entries.join(', ')}}`;
  return `map[${entries.join(' ')}]`;
}

function showStruct(value: Struct, verb: string, format: Directive): string {
  const goSyntax = format.goSyntax === true;
  const showsFieldNames = goSyntax || format.fieldNames === true;
  const inner = [...value.fields].map(([name, field]) => {
    const shown = show(field, verb, format, true);
    return showsFieldNames ? `${name}:${shown}` : shown;
  });
  return goSyntax ? `${value.type}{${inner.join(', ')}}` : `{${inner.join(' ')}}`;
}
