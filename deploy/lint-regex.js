// An oxlint plugin that reports regular expressions whose time grows faster than their input. One long line from a client or a service could
// otherwise block a daemon. The analysis is scslre's.
import { analyse } from 'scslre';

const causes = {
  Move: 'is scanned again from each start position; anchor it, or add a lookbehind',
  Trade: 'can match the same characters as a later quantifier',
  Self: 'can match the same characters in several ways',
};

/** Returns the initial value of the constant that an identifier refers to, if the same file declares it. */
function constantOf(context, identifier) {
  let scope = context.sourceCode.getScope(identifier);
  while (scope && !scope.set.has(identifier.name)) scope = scope.upper;
  const definition = scope?.set.get(identifier.name).defs[0];
  const isConstant = definition?.parent?.kind === 'const' && definition.node.id.type === 'Identifier';
  return isConstant ? definition.node.init : undefined;
}

/** Returns the text of an argument of `RegExp`, or undefined if it depends on more than the file's constants. */
function textOf(context, node) {
  if (node?.type === 'Literal') return node.regex?.pattern ?? String(node.value);
  if (node?.type === 'Identifier') return textOf(context, constantOf(context, node));
  const isRaw = node?.type === 'TaggedTemplateExpression' && context.sourceCode.getText(node.tag) === 'String.raw';
  const template = isRaw ? node.quasi : node;
  if (template?.type !== 'TemplateLiteral') return undefined;
  const values = template.expressions.map((expression) => textOf(context, expression));
  if (values.includes(undefined)) return undefined;
  const raw = template.quasis.map(({ value }) => (isRaw ? value.raw : value.cooked));
  return String.raw({ raw }, ...values);
}

function checkPattern(context, node, source, flags) {
  const [report] = analyse({ source, flags }, { maxReports: 1 }).reports;
  if (!report) return;
  const quantifier = report.startQuant ?? report.quant;
  context.report({ node, message: `Super-linear time: ${quantifier.raw} ${causes[report.type]}.` });
}

function checkConstructor(context, node) {
  if (node.callee.name !== 'RegExp') return;
  const texts = node.arguments.map((argument) => textOf(context, argument));
  if (texts.includes(undefined)) {
    const message = 'This pattern cannot be checked. Build it from constants, or exempt it with a reason.';
    context.report({ node, message });
    return;
  }
  const [source = '', flags = ''] = texts;
  checkPattern(context, node, source, flags);
}

const create = (context) => ({
  Literal: (node) => node.regex && checkPattern(context, node, node.regex.pattern, node.regex.flags),
  CallExpression: (node) => checkConstructor(context, node),
  NewExpression: (node) => checkConstructor(context, node),
});

// oxlint-disable-next-line import/no-default-export -- oxlint requires it
export default { meta: { name: 'regex' }, rules: { 'linear-time': { create } } };
