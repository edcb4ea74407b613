import { Fault } from '../common/errors.ts';
import { limits } from '../common/limits.ts';
import type { Availability, Labels, NodeRole, NodeSpec } from '../model/spec.ts';
import { isPrintable } from '../common/printable.ts';
import { always, decode, omitEmpty, stringMap, struct, textType } from '../model/decode.ts';
import { badRequest } from './faults.ts';
import { quote } from './go-text.ts';

export const nodeType = struct('swarm.NodeSpec', {
  Name: omitEmpty(textType()),
  Labels: always(stringMap),
  Role: always(textType('swarm.NodeRole')),
  Availability: always(textType('swarm.NodeAvailability')),
});

/** Parses a node's availability, ignoring case as Docker does. Throws a `Fault` for an unknown value. */
export function availabilityFrom(given: string): Availability {
  const value = given.toLowerCase();
  if (value === 'active' || value === 'pause' || value === 'drain') return value;
  throw badRequest(`invalid Availability: ${quote(given)}`);
}

function roleFrom(given: string): NodeRole {
  const value = given.toLowerCase();
  if (value === 'worker' || value === 'manager') return value;
  throw badRequest(`invalid Role: ${quote(given)}`);
}

/** Parses the daemon's labels for its node, which are sent when it joins. Throws a `Fault`. */
export function nodeLabelsFrom(input: unknown): Labels {
  const wrong = (reason: string): Fault => new Fault('InvalidArgument', `node labels: ${reason}`);
  if (input === undefined || input === null) return {};
  if (typeof input !== 'object' || Array.isArray(input)) throw wrong('expected an object');
  const entries: readonly [string, unknown][] = Object.entries(input);
  if (entries.length > limits.joinLabelsMax) throw wrong(`more than ${limits.joinLabelsMax}`);
  let length = 0;
  for (const [name, value] of entries) {
    if (name === '') throw wrong('a label without a name');
    if (typeof value !== 'string') throw wrong(`the value of ${quote(name)} must be a string`);
    if (!isPrintable(name) || !isPrintable(value))
      throw wrong(`${quote(name)} or its value has control characters in it`);
    length += name.length + value.length;
  }
  if (length > limits.joinLabelsTextMax)
    throw wrong(`more than ${limits.joinLabelsTextMax} characters`);
  return Object.fromEntries(entries) as Labels;
}

export function nodeSpecFrom(input: unknown): NodeSpec {
  const wire = decode(nodeType, input);
  const Role = roleFrom(wire.Role);
  return { ...wire, Role, Availability: availabilityFrom(wire.Availability) };
}
