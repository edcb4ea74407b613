// Prints the project's types that an entry's exports use, but that the entry does not export. A program that is compiled with
// `declaration` cannot name such a type. Arguments: a tsconfig file, and the entries that a program imports together.
//
// It follows resolved types, as the compiler does when it writes a declaration. It is a program of its own because TypeScript's API is
// an ES module, which jest cannot load.
import { resolve } from 'node:path';
import process from 'node:process';
import { isTypeReferenceNode } from 'typescript/ast/is';
import { API, SignatureKind, SymbolFlags } from 'typescript/sync';

/** Parameters of constructors that only the SDK calls. */
const internal = new Set(['ClientLink', 'ClientCertificate']);

const [config, ...entries] = process.argv.slice(2).map((file) => resolve(file));
const api = new API({ cwd: process.cwd() });
const { program, checker } = api.createSnapshot({ openProjects: [config] }).getConfiguredProject(config);

const unaliased = (symbol) => (symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
const exported = new Set(
  entries
    .flatMap((entry) => checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(entry))))
    .map(unaliased),
);
const fileOf = (symbol) => symbol?.declarations[0]?.path ?? '';
const isForeign = (symbol) => fileOf(symbol).includes('/node_modules/');
const isNamed = (symbol) => symbol?.flags & (SymbolFlags.TypeAlias | SymbolFlags.Interface | SymbolFlags.Class);
const isOwn = (symbol) => isNamed(symbol) && !isForeign(symbol);

const missing = new Map();
function requireExport(symbol, user) {
  if (isOwn(symbol) && !exported.has(symbol) && !internal.has(symbol.name)) missing.set(symbol, user);
}

/** Checks the names that are written in a signature. The compiler copies them, although resolved types may have lost them. */
function checkNames(node, user) {
  if (isTypeReferenceNode(node)) requireExport(unaliased(checker.getSymbolAtLocation(node.typeName)), user);
  node.forEachChild((child) => {
    if (child !== node.body) checkNames(child, user);
  });
}

const signaturesOf = (type) =>
  [SignatureKind.Call, SignatureKind.Construct].flatMap((kind) => checker.getSignaturesOfType(type, kind));

function signatureParts(signature) {
  return [
    ...signature.getTypeParameters(),
    ...checker.getTypeOfSymbol(signature.getParameters()),
    checker.getReturnTypeOfSignature(signature),
  ];
}

/** Returns the types that a program can get from a value of this type. */
function partsOf(type) {
  if (type.isUnionType() || type.isIntersectionType()) return type.getTypes();
  if (type.isTypeParameter()) return [checker.getConstraintOfTypeParameter(type)];
  // for a type such as `ResponseOf<Name>`, the constraint is the union of its results
  if (type.isConditionalType() || type.isIndexedAccessType()) return [checker.getBaseConstraintOfType(type)];
  if (!type.isObjectType()) return [];
  const typeArguments = type.isTypeReference() ? checker.getTypeArguments(type) : [];
  const symbol = type.getSymbol();
  if (isNamed(symbol) && isForeign(symbol)) return typeArguments;
  const properties = checker
    .getPropertiesOfType(type)
    .filter((property) => !property.name.includes('#') && !isForeign(property));
  return [
    ...typeArguments,
    ...checker.getTypeOfSymbol(properties),
    ...checker.getIndexInfosOfType(type).map(({ valueType }) => valueType),
    ...signaturesOf(type).flatMap(signatureParts),
  ];
}

/** Each type that was reached, and the nearest named type that uses it. The loop below also visits the entries that it adds. */
const users = new Map();
for (const symbol of exported) {
  if (symbol.flags & SymbolFlags.Value) users.set(checker.getTypeOfSymbol(symbol), symbol.name);
  if (symbol.flags & SymbolFlags.Type) users.set(checker.getDeclaredTypeOfSymbol(symbol), symbol.name);
}
for (const [type, user] of users) {
  const symbol = type.getAliasSymbol() ?? type.getSymbol();
  if (internal.has(symbol?.name)) continue;
  requireExport(symbol, user);
  for (const { declaration } of signaturesOf(type)) if (declaration) checkNames(declaration.resolve(), user);
  for (const part of [...type.getAliasTypeArguments(), ...partsOf(type)])
    if (part !== undefined && !users.has(part)) users.set(part, isOwn(symbol) ? symbol.name : user);
}
// The compiler's server ends quietly when its input closes. `api.close()` and the API's exit hook send SIGTERM instead, after which
// the server sometimes writes "context canceled" to this program's stderr.
process.removeAllListeners('exit');
for (const [symbol, user] of missing) process.stdout.write(`${symbol.name} (${fileOf(symbol)}), used by ${user}\n`);
