import * as v from 'valibot';
import type { CaTools } from '../../managers/ca/ports.ts';
import { Fault } from '../../common/errors.ts';
import { limits } from '../../common/limits.ts';
import type { NodeRole } from '../../model/spec.ts';
import { type FieldSchemas, type FieldsOf, readFields } from '../../common/read-fields.ts';
import { isRecord } from '../../common/same-data.ts';
import { isMetricValue } from '../../spec/custom-metric.ts';
import type { NextRun } from '../../spec/labels/schedule.ts';
import type { Sha256 } from '../../releases/secret-values.ts';
import type { Change } from '../../store/changes.ts';
import type { Context, View } from '../../store/view.ts';

export interface NetworkPlugin {
  /** Its full name in the engine, such as `name:latest`. */
  readonly name: string;
  /** Whether its networks connect several nodes. */
  readonly isGlobal: boolean;
}

/** Inputs of commands besides the state. */
export interface CommandContext extends Context {
  /** `client NAME` or `node ID`. */
  readonly sender?: string | undefined;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Creates a join token for this root (`SWMTKN-1-…`). */
  readonly newJoinToken: (role: NodeRole, rootPem: string) => string;
  /** Creates a key that locks managers (`SWMKEY-1-…`). */
  readonly newUnlockKey: () => string;
  readonly sha256: Sha256;
  /** Computes a schedule's next run. Without it, schedules are refused. */
  readonly nextRun?: NextRun;
  /** The Docker plugin that a new network needs. */
  readonly networkPlugin?: NetworkPlugin | undefined;
  /** The CA's cryptography. Without it, requests that need the CA are refused. */
  readonly ca?: CaTools;
}

/** What a command has decided: the changes to the cluster's state, and the response to the caller. */
export interface Decision {
  /** Applied in one transaction, all or none. */
  readonly changes: readonly Change[];
  /** The changes of a dry run. They are checked like real ones, and not applied. */
  readonly rehearsed?: readonly Change[];
  /** Returned to the caller when the changes are durable. */
  readonly result: unknown;
}

/**
 * A command of the cluster. `decide` is pure and may run again on a newer view. It validates the body, which comes unchecked from the
 * API or from a client of the bus, and throws a `Fault` with Docker's text.
 */
export interface Command {
  /** The end of its subject, such as `service.create`. */
  readonly name: string;
  decide(view: View, ctx: CommandContext, body: unknown): Decision;
}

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
  nonNegative: v.custom<number>(isMetricValue, 'a number that is not negative'),
  /** The command decodes it itself. */
  raw: v.unknown(),
} as const;

/** Declares several optional text fields by their names. */
export const textFields = <Name extends string>(...names: readonly Name[]) =>
  Object.fromEntries(names.map((name) => [name, field.text])) as Record<Name, typeof field.text>;

/** Docker's JSON of an object, for the Go-compatible decoder. */
export const specFields = { spec: field.raw, apiVersion: field.text } as const;

/** Validates a command's body against the schemas and returns its fields, or throws `InvalidArgument`. */
export function readBody<Schemas extends FieldSchemas>(
  name: string,
  schemas: Schemas,
  body: unknown,
): FieldsOf<Schemas> {
  const invalid = (text: string): Fault => new Fault('InvalidArgument', `${name}: ${text}`);
  if (!isRecord(body)) throw invalid('the body must be an object');
  return readFields(schemas, body, (one, expected) => invalid(`"${one}" must be ${expected}`));
}

/** Defines a command whose `decide` gets a body that has been validated against `schemas`. */
export const command = <Schemas extends FieldSchemas>(
  name: string,
  schemas: Schemas,
  decide: (view: View, ctx: CommandContext, body: FieldsOf<Schemas>) => Decision,
): Command => ({
  name,
  decide: (view, ctx, body) => decide(view, ctx, readBody(name, schemas, body)),
});
