import { Fault } from '../common/errors.ts';
import type { Node, NodeName } from '../model/objects.ts';
import type { Labels } from '../model/spec.ts';
import { contains, parseAddress, parseNetwork } from '../common/address.ts';

/** One expression of `Placement.Constraints` (swarm-compat §3.3), parsed once and matched against many nodes. */
export interface Constraint {
  readonly key: string;
  readonly operator: '==' | '!=';
  readonly value: string;
  readonly matches: (node: Node) => boolean;
}

const operators = ['==', '!='] as const;
const keyPattern = /^[a-z_][a-z0-9\-_.]+$/i;
/** Excludes `<`, `>`, `~` and the like, which are reserved for future operators. */
const valuePattern = /^[a-z0-9:\-_\t\n\f\r .*()?+[\]\\^$|/]+$/i;

/** Parses placement constraints. An invalid one throws `Fault('Unknown')` with Swarm's text, which HTTP clients see as 500. */
export function parseConstraints(expressions: readonly string[]): readonly Constraint[] {
  return expressions.map(parseConstraint);
}

function parseConstraint(text: string): Constraint {
  const operator = operators.find((op) => text.includes(op));
  if (operator === undefined)
    throw new Fault('Unknown', `constraint expected one operator from ${operators.join(', ')}`);
  const at = text.indexOf(operator);
  const key = text.slice(0, at).trim();
  const value = text.slice(at + operator.length).trim();
  if (!keyPattern.test(key)) throw new Fault('Unknown', `key '${key}' is invalid`);
  if (!valuePattern.test(value)) throw new Fault('Unknown', `value '${value}' is invalid`);
  return { key, operator, value, matches: constraintMatcher({ key, operator, value }) };
}

/**
 * Returns the test of a constraint. A node meets it by its own attributes, unless the node replaces a lost one and its label
 * `natswarm.satisfies` says otherwise.
 */
function constraintMatcher({ key, operator, value }: Omit<Constraint, 'matches'>): Matcher {
  const matchesAttributes = attributeMatcher(key, operator, value);
  const thisText = constraintText({ key, operator, value });
  const equalityText = constraintText({ key, operator: '==', value });
  return (node) => {
    const listed = listedConstraintsOf(node);
    if (listed === undefined) return matchesAttributes(node);
    if (listed.includes(thisText)) return true;
    // A node that lists `K==V` does not meet `K!=V`, whatever its own attributes are.
    return matchesAttributes(node) && !listed.includes(equalityText);
  };
}

/** Returns the comma-separated constraints in the node's label `natswarm.satisfies`, or undefined without that label. */
const listedConstraintsOf = (node: Node): readonly string[] | undefined =>
  node.spec?.Labels?.[satisfiesLabel]?.toLowerCase().split(/(?:(?<!\s)\s+)?,\s*/);

/**
 * A node label that lists the constraints which the node meets because it replaces a lost one. With `K==V` in it, the node does not meet
 * `K!=V` unless that is listed too.
 */
export const satisfiesLabel = 'natswarm.satisfies';

/** A constraint that no node meets. It stops a global service that a release is about to remove. */
export const prunedConstraint = 'node.id==pruned';

/** Returns a constraint as `natswarm.satisfies` lists it: in lower case and without spaces around the operator. */
export const constraintText = ({ key, operator, value }: Omit<Constraint, 'matches'>): string =>
  `${key}${operator}${value}`.toLowerCase();

/** Reports whether the node satisfies all of the constraints. */
export const nodeMatches = (constraints: readonly Constraint[], node: Node): boolean =>
  constraints.every((constraint) => constraint.matches(node));

type Matcher = Constraint['matches'];

/** Returns the test of a constraint against the node's own attributes. */
function attributeMatcher(key: string, operator: Constraint['operator'], value: string): Matcher {
  const wantsEqual = operator === '==';
  const isEqual = key.toLowerCase() === 'node.ip' ? addressEquals(value) : textEquals(key, value);
  // Unknown keys and invalid addresses parse, but match no node.
  if (isEqual === undefined) return () => false;
  const name = uniqueAttributeIn(key.toLowerCase(), value);
  if (name === undefined || !wantsEqual) return (node) => isEqual(node) === wantsEqual;
  // `==` does not match a hostname or address that another node had first (`borrowed`), so a node cannot attract tasks by copying a name.
  return (node) => isEqual(node) && node.borrowed?.includes(name) !== true;
}

/** Returns the attribute by which the constraint selects a single node, or undefined for labels and address ranges. */
function uniqueAttributeIn(key: string, value: string): NodeName | undefined {
  if (key === 'node.hostname') return 'hostname';
  return key === 'node.ip' && parseAddress(value) !== undefined ? 'addr' : undefined;
}

/** Returns a case-insensitive test of a node's attribute or label, or undefined for an unknown key. */
function textEquals(key: string, value: string): Matcher | undefined {
  const read = readers.get(key.toLowerCase()) ?? labelReader(key);
  const lower = value.toLowerCase();
  return read === undefined ? undefined : (node) => read(node).toLowerCase() === lower;
}

/** Returns a test of a node's address against an address or a CIDR, or undefined if the value is neither. */
function addressEquals(value: string): Matcher | undefined {
  const single = parseAddress(value);
  const network = single === undefined ? parseNetwork(value) : { address: single, bits: 128 };
  if (network === undefined) return undefined;
  return (node) => {
    const address = parseAddress(node.status.addr);
    return address !== undefined && contains(network, address);
  };
}

/** Reads one attribute of a node. A missing attribute reads as ''. */
type Reader = (node: Node) => string;

const readers: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ['node.id', (node) => node.id],
  ['node.hostname', (node) => node.description?.hostname ?? ''],
  ['node.role', (node) => node.role],
  ['node.platform.os', (node) => node.description?.platform.os ?? ''],
  ['node.platform.arch', (node) => node.description?.platform.architecture ?? ''],
]);

const nodeLabels = 'node.labels.';
const engineLabels = 'engine.labels.';

/**
 * Reads the label that `node.labels.K` or `engine.labels.K` names; undefined when `key` is of another form. The prefix
 * is case-insensitive, the label's own key is not.
 */
export function labelReader(key: string): Reader | undefined {
  const lower = key.toLowerCase();
  if (lower.startsWith(nodeLabels) && key.length > nodeLabels.length) {
    const name = key.slice(nodeLabels.length);
    return (node) => ownLabel(node.spec.Labels, name);
  }
  if (lower.startsWith(engineLabels) && key.length > engineLabels.length) {
    const name = key.slice(engineLabels.length);
    return (node) => ownLabel(node.description?.engine.labels ?? {}, name);
  }
  return undefined;
}

const ownLabel = (labels: Labels, key: string): string =>
  Object.hasOwn(labels, key) ? (labels[key] ?? '') : '';
