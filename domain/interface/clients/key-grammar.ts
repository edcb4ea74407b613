/**
 * The commands that a key can send over SSH. They come from somebody who must not get a shell, so this grammar is separate from the CLI's
 * and accepts only what is listed here. No refusal quotes the input.
 */
import { durationIn } from '../../common/duration.ts';
import { timestampIn } from '../../common/timestamp.ts';
import { listed } from '../../common/words.ts';
import type { ShippedImage } from '../../releases/shipped.ts';
import type { KeyStacks } from './keys.ts';

interface Release {
  readonly stack: string;
  readonly timeoutMs: number | undefined;
}

export type KeyRequest =
  | { readonly verb: 'help' }
  | { readonly verb: 'status'; readonly stack: string; readonly isJson: boolean }
  | {
      readonly verb: 'logs';
      /** Stacks and services. */
      readonly names: readonly string[];
      readonly sinceMs: number | undefined;
      readonly tail: number | undefined;
      readonly follow: boolean;
      readonly isJson: boolean;
    }
  | (Release & {
      readonly verb: 'ship';
      readonly images: readonly ShippedImage[];
      readonly from: string | undefined;
    })
  | (Release & { readonly verb: 'rollback'; readonly to: number | undefined })
  | (Release & { readonly verb: 'restart'; readonly names: readonly string[] });

/** A command that the grammar does not have. */
export class UsageError extends Error {}
/** The exit code of a session after a `UsageError`. */
export const usageExitCode = 2;

/** Each verb's usage, the options with a value, and the options without one. */
const verbs = {
  help: ['help', [], []],
  status: ['status [STACK] [--json]', [], ['--json']],
  logs: [
    'logs [STACK|SERVICE...] [--since TIME] [--tail LINES] [--follow] [--json]',
    ['--since', '--tail'],
    ['--follow', '--json'],
  ],
  ship: [
    'ship [SERVICE=]IMAGE... | --from STACK [--timeout DURATION]',
    ['--from', '--timeout'],
    [],
  ],
  rollback: ['rollback [RELEASE] [--timeout DURATION]', ['--timeout'], []],
  restart: ['restart [SERVICE...] [--timeout DURATION]', ['--timeout'], []],
} as const satisfies Record<
  KeyRequest['verb'],
  readonly [string, readonly string[], readonly string[]]
>;
type Verb = keyof typeof verbs;

const shortOptions: ReadonlyMap<string, string> = new Map([
  ['-f', '--follow'],
  ['-n', '--tail'],
]);
const commandForm = /^[\w @:=./+-]*$/;
const commandLengthMax = 16_384;
const nameForm = /^[a-zA-Z0-9][\w-]{0,127}$/;
/** A release keeps other deploys of its stack waiting, so a key cannot make it last for longer than this, ms. */
const timeoutMsMax = 3_600_000;

const verbsOf = ({ ship }: KeyStacks): readonly Verb[] =>
  ship === undefined
    ? ['status', 'logs', 'help']
    : ['ship', 'rollback', 'restart', 'status', 'logs', 'help'];

/** Returns the text of `help`. */
export const keyUsageOf = (name: string, stacks: KeyStacks): string =>
  [
    `The key ${name} can ${stacks.ship ? `ship to ${stacks.ship}, and ` : ''}view ${listed(stacks.view, stacks.view.length)}. Its commands:`,
    ...verbsOf(stacks).map((verb) => `  ${verbs[verb][0]}`),
  ].join('\n');

/** The words after a verb. */
interface Words {
  readonly operands: readonly string[];
  /** An option without a value maps to ''. */
  readonly options: ReadonlyMap<string, string>;
}

function wordsOf(verb: Verb, words: readonly string[]): Words {
  const [, valued, plain]: readonly [string, readonly string[], readonly string[]] = verbs[verb];
  const operands: string[] = [];
  const options = new Map<string, string>();
  const rest = words.flatMap((word) => /^(--\w+)=(.*)$/.exec(word)?.slice(1) ?? word).values();
  for (const word of rest) {
    const name = shortOptions.get(word) ?? word;
    if (valued.includes(name)) options.set(name, rest.next().value ?? '');
    else if (plain.includes(name)) options.set(name, '');
    else if (word.startsWith('-')) throw new UsageError(`${verb} has no such option`);
    else operands.push(word);
  }
  return { operands, options };
}

/** Reads an optional value. Throws if it is present and `read` returns undefined. */
function valueOf<T>(
  text: string | undefined,
  read: (text: string) => T | undefined,
  expected: string,
): T | undefined {
  const value = text === undefined ? undefined : read(text);
  if (text !== undefined && value === undefined) throw new UsageError(`expected ${expected}`);
  return value;
}

const wholeIn = (text: string): number | undefined =>
  /^\d{1,9}$/.test(text) ? Number(text) : undefined;
const nameIn = (text: string): string | undefined => (nameForm.test(text) ? text : undefined);
const namesIn = (texts: readonly string[]): readonly string[] =>
  texts.flatMap((text) => valueOf(text, nameIn, 'the name of a stack or service') ?? []);

function sole(operands: readonly string[]): string | undefined {
  if (operands.length > 1) throw new UsageError('too many arguments');
  return operands[0];
}

function defaultStackOf({ ship, view }: KeyStacks): string {
  const stack = ship ?? (view.length === 1 ? view[0] : undefined);
  if (stack === undefined) throw new UsageError('this key views several stacks, so name one');
  return stack;
}

function releaseOf({ options }: Words, stacks: KeyStacks): Release {
  const inRange = (text: string): number | undefined => {
    const ms = Math.ceil(durationIn(text) ?? 0);
    return ms > 0 && ms <= timeoutMsMax ? ms : undefined;
  };
  const timeoutMs = valueOf(
    options.get('--timeout'),
    inRange,
    'a timeout such as 90s, of at most 1h',
  );
  return { stack: defaultStackOf(stacks), timeoutMs };
}

function shippedImageIn(word: string): ShippedImage {
  const at = word.indexOf('=');
  if (at < 0) return { image: word };
  const [service] = namesIn([word.slice(0, at)]);
  if (word.endsWith('=')) throw new UsageError('expected an image after SERVICE=');
  return { service, image: word.slice(at + 1) };
}

function logsRequestOf({ operands, options }: Words, stacks: KeyStacks, now: number): KeyRequest {
  const timeIn = (text: string): number | undefined => {
    const ago = durationIn(text);
    return ago === undefined ? timestampIn(text) : Math.max(0, now - ago);
  };
  return {
    verb: 'logs',
    names: operands.length > 0 ? namesIn(operands) : [defaultStackOf(stacks)],
    sinceMs: valueOf(options.get('--since'), timeIn, 'a time such as 2h or 2026-12-24T18:00:00Z'),
    tail: valueOf(options.get('--tail'), wholeIn, 'a number of lines'),
    follow: options.has('--follow'),
    isJson: options.has('--json'),
  };
}

/** Parses the command that a key has sent, or throws a `UsageError`. */
export function keyRequestIn(command: string, stacks: KeyStacks, now: number): KeyRequest {
  if (command.length > commandLengthMax || !commandForm.test(command))
    throw new UsageError('this key has no shell, so a command cannot have quotes or shell syntax');
  const [first, ...rest] = command.split(' ').filter(Boolean);
  const verb = verbsOf(stacks).find((one) => one === first);
  if (verb === undefined) throw new UsageError('this key has no shell, and no such command');
  const words = wordsOf(verb, rest);
  const { operands, options } = words;
  switch (verb) {
    case 'help':
      return { verb };
    case 'status': {
      const stack =
        valueOf(sole(operands), nameIn, 'the name of a stack') ?? defaultStackOf(stacks);
      return { verb, stack, isJson: options.has('--json') };
    }
    case 'logs':
      return logsRequestOf(words, stacks, now);
    case 'ship': {
      const from = valueOf(options.get('--from'), nameIn, 'the name of a stack');
      if ((from === undefined) === (operands.length === 0))
        throw new UsageError('ship takes either images or --from');
      return { verb, ...releaseOf(words, stacks), images: operands.map(shippedImageIn), from };
    }
    case 'rollback':
      return {
        verb,
        ...releaseOf(words, stacks),
        to: valueOf(sole(operands), wholeIn, 'the number of a release'),
      };
    case 'restart':
      return { verb, ...releaseOf(words, stacks), names: namesIn(operands) };
  }
}
