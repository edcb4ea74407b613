import * as v from 'valibot';
import { Fault } from '../errors.ts';
import { limits } from '../limits.ts';
import { type FieldSchemas, type FieldsOf, readFields } from '../read-fields.ts';
import { isRecord } from '../same-data.ts';
import { isFigure } from '../spec/figure.ts';
import type { View } from '../store/view.ts';
import type { Command, CommandContext, Decision } from './command.ts';

const lengthMax = limits.commandTextLengthMax;
const string = (expected: string) =>
  v.pipe(v.string(expected), v.maxLength(lengthMax, `a string of at most ${lengthMax} characters`));

/** The types of commands' fields. Absent and null ones are '', [] or false. */
export const field = {
  id: v.pipe(string('an ID'), v.nonEmpty('an ID')),
  text: v.nullish(string('a string'), ''),
  texts: v.nullish(v.array(v.string('a list of strings'), 'a list of strings'), []),
  flag: v.nullish(v.boolean('true or false'), false),
  whole: v.custom<number>((n) => Number.isSafeInteger(n) && Number(n) >= 0, 'a whole number'),
  figure: v.custom<number>(isFigure, 'a number that is not negative'),
  /** The command decodes it itself. */
  raw: v.unknown(),
} as const;

/** Docker's JSON of an object, for the Go-compatible decoder. */
export const specFields = { spec: field.raw, apiVersion: field.text } as const;

/** Throws `InvalidArgument`. */
export function readBody<Schemas extends FieldSchemas>(
  name: string,
  schemas: Schemas,
  body: unknown,
): FieldsOf<Schemas> {
  const invalid = (text: string): Fault => new Fault('InvalidArgument', `${name}: ${text}`);
  if (!isRecord(body)) throw invalid('the body must be an object');
  return readFields(schemas, body, (one, expected) => invalid(`"${one}" must be ${expected}`));
}

export const command = <Schemas extends FieldSchemas>(
  name: string,
  schemas: Schemas,
  decide: (view: View, ctx: CommandContext, body: FieldsOf<Schemas>) => Decision,
): Command => ({
  name,
  decide: (view, ctx, body) => decide(view, ctx, readBody(name, schemas, body)),
});
