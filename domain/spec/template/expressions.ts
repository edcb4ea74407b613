/**
 * Evaluates the contents of a template's actions, which are the parts from `{{` to `}}`.
 *
 * An action holds a "pipeline", such as `.Task.Slot | printf "%s-db"`. Its stages are "commands", and a command is a list of "operands":
 * a value, or a function with its arguments. Each command's result is piped into the next one as its last argument.
 */
import { quote } from '../go-text.ts';
import type { TemplateBudget } from './budget.ts';
import { CallError, TemplateError } from './error.ts';
import type { Functions, TemplateFunction } from './functions.ts';
import type { CommandNode, Operand, Pipeline, Placed } from './nodes.ts';
import { type Any, int, isTrue, string, typeOf, type Value } from './value.ts';

/** Marks that nothing was piped into a command. `undefined` cannot do that, because it is Go's nil, which can be piped. */
const nothing = Symbol('nothing');
type Piped = Any | typeof nothing;

/** What an evaluation may use. */
export interface EvaluationResources {
  readonly budget: TemplateBudget;
  readonly functions: Functions;
}

/** Evaluates expressions. `dot` is the current value, which a template writes as `.`, and `piped` is the result from the left of `|`. */
export class Expressions {
  /** The name of the template that is being evaluated, for error texts. */
  template: string;
  /** The syntax node that is being evaluated. Each step updates it, so that an error names the same position as in Go. */
  node: Placed | undefined;
  /** The variables that are known, the innermost last. */
  variables: { readonly name: string; value: Any }[];
  readonly #budget: TemplateBudget;
  readonly #functions: Functions;

  constructor(template: string, data: Value, { budget, functions }: EvaluationResources) {
    this.template = template;
    this.variables = [{ name: '$', value: data }];
    this.#budget = budget;
    this.#functions = functions;
  }

  error(message: string): TemplateError {
    const { at, text } = this.node ?? { at: 0, text: '' };
    return new TemplateError(message, { at, text, template: this.template });
  }

  /** Evaluates a pipeline, and declares or assigns its variables. */
  pipeline(pipeline: Pipeline, dot: Any): Any {
    this.node = pipeline;
    let value: Piped = nothing;
    for (const command of pipeline.commands) value = this.#command(command, value, dot);
    const result = value === nothing ? undefined : value;
    for (const name of pipeline.variables) {
      if (pipeline.isAssignment) this.variable(name).value = result;
      else this.variables.push({ name, value: result });
    }
    return result;
  }

  variable(name: string): { value: Any } {
    const found = this.variables.findLast((variable) => variable.name === name);
    if (found === undefined) throw this.error(`undefined variable: ${name}`);
    return found;
  }

  /**
   * Evaluates one stage of a pipeline. Its first operand decides how: a function (`len .X`), a field (`.A.B`), a variable (`$x.A`), a chain
   * (fields of another operand, as in `(index . 1).A`), a pipeline in parentheses, or a literal. Only a function accepts arguments.
   */
  #command(command: CommandNode, piped: Piped, dot: Any): Any {
    const [head, ...args] = command.operands as [Operand, ...Operand[]];
    this.#budget.spend(0);
    const hasArguments = args.length > 0 || piped !== nothing;
    switch (head.kind) {
      case 'chain':
        return this.#chain(head, dot, hasArguments);
      case 'variable':
        return this.#variableFields(head, hasArguments);
      case 'pipeline':
        if (hasArguments) throw this.#notFunction(head);
        return this.pipeline(head.pipeline, dot);
      case 'function':
        this.node = head;
        return this.#call(head.name, args, piped, dot, command);
      case 'field':
        this.node = head;
        return this.#fields(dot, head.names, hasArguments);
      case 'bool':
      case 'dot':
      case 'nil':
      case 'number':
      case 'string':
        this.node = head;
        if (hasArguments) throw this.#notFunction(head);
        return this.#literal(head, dot);
    }
  }

  #notFunction = ({ text }: Placed): TemplateError =>
    this.error(`can't give argument to non-function ${text}`);

  #literal(node: Operand, dot: Any): Any {
    if (node.kind === 'dot') return dot;
    if (node.kind === 'bool') return { kind: 'bool', value: node.value };
    if (node.kind === 'string') return string(node.value);
    if (node.kind === 'number') return this.#number(node);
    throw this.error('nil is not a command');
  }

  #number({ value, text }: Operand & { kind: 'number' }): Any {
    if (value.type === 'overflow') throw this.error(`${text} overflows int`);
    return value.type === 'int' ? int(value.value) : { kind: 'float', value: value.value };
  }

  #variableFields(node: Operand & { kind: 'variable' }, hasArguments: boolean): Any {
    this.node = node;
    const [name, ...names] = node.names;
    const { value } = this.variable(name);
    if (names.length > 0) return this.#fields(value, names, hasArguments);
    if (hasArguments) throw this.#notFunction(node);
    return value;
  }

  #chain(node: Operand & { kind: 'chain' }, dot: Any, hasArguments: boolean): Any {
    this.node = node;
    if (node.of.kind === 'nil')
      throw this.error(`indirection through explicit nil in ${node.text}`);
    const value = this.#argument(node.of, 'any', dot);
    return this.#fields(value, node.names, hasArguments);
  }

  /** Follows a path of fields, such as `.Node.Platform.OS`. Arguments would belong to the last field, which then refuses them. */
  #fields(value: Any, names: readonly string[], hasArguments: boolean): Any {
    let found = value;
    for (const [i, name] of names.entries())
      found = this.#field(found, name, hasArguments && i === names.length - 1);
    return found;
  }

  #field(receiver: Any, name: string, hasArguments: boolean): Any {
    if (receiver === undefined) throw this.error(`nil data; no entry for key ${quote(name)}`);
    const item = receiver.kind === 'pointer' ? receiver.to : receiver;
    if (item.kind === 'map') {
      if (hasArguments) throw this.error(`${name} is not a method but has arguments`);
      if (!Object.hasOwn(item.value, name))
        throw this.error(`map has no entry for key ${quote(name)}`);
      return string(item.value[name] ?? '');
    }
    const field = item.kind === 'struct' ? item.fields.get(name) : undefined;
    if (field === undefined)
      throw this.error(`can't evaluate field ${name} in type ${typeOf(receiver)}`);
    if (hasArguments) throw this.error(`${name} has arguments but cannot be invoked as function`);
    return field;
  }

  // ------------------------------------------------------------------------------ functions

  /** Calls a function: checks the number of arguments, evaluates them, charges their size to the budget, and runs it. */
  #call(name: string, args: readonly Operand[], piped: Piped, dot: Any, node: Placed): Any {
    const given = args.length + (piped === nothing ? 0 : 1);
    if (name === 'call') return this.#callValue(args, piped, dot, node);
    const called = this.#functions[name] as TemplateFunction;
    this.#checkCount(name, called, given, args.length);
    if (name === 'and' || name === 'or') return this.#shortCircuit(name === 'or', args, piped, dot);
    const parameterType = (i: number): 'string' | 'any' =>
      called.parameters[i] ?? called.more ?? 'any';
    const values = args.map((arg, i) => this.#argument(arg, parameterType(i), dot));
    if (piped !== nothing) values.push(this.#typed(piped, parameterType(args.length)));
    for (const value of values)
      this.#budget.spend(value?.kind === 'string' ? value.value.length : 0);
    try {
      return called.run(values);
    } catch (error) {
      if (!(error instanceof CallError)) throw error;
      this.node = node;
      throw this.error(`error calling ${name}: ${error.message}`);
    }
  }

  /** Throws for a wrong number of arguments. `given` includes a piped value; `written` does not, and Go reports it for variadic calls. */
  #checkCount(name: string, called: TemplateFunction, given: number, written: number): void {
    const wanted = called.parameters.length;
    if (called.more !== undefined && given < wanted)
      throw this.error(`wrong number of args for ${name}: want at least ${wanted} got ${written}`);
    if (called.more === undefined && given !== wanted)
      throw this.error(`wrong number of args for ${name}: want ${wanted} got ${given}`);
  }

  /** Implements Go's `call`, which always throws here, because no value of a template is a function. */
  #callValue(args: readonly Operand[], piped: Piped, dot: Any, node: Placed): never {
    const given = args.length + (piped === nothing ? 0 : 1);
    if (given === 0) throw this.error('wrong number of args for call: want at least 1 got 0');
    const values = args.map((arg) => this.#argument(arg, 'any', dot));
    if (piped !== nothing) values.push(piped);
    const [callee] = values;
    this.node = node;
    if (callee === undefined) throw this.error('error calling call: call of nil');
    const shown = callee.kind === 'string' ? callee.value : `<${typeOf(callee)} Value>`;
    const name = args[0]?.text ?? shown;
    throw this.error(`error calling call: non-function ${name} of type ${typeOf(callee)}`);
  }

  /** Implements `and` and `or`: returns the first argument whose truth is `stopsAt`, or else the last one. The rest is not evaluated. */
  #shortCircuit(stopsAt: boolean, args: readonly Operand[], piped: Piped, dot: Any): Any {
    let value: Any;
    for (const arg of args) {
      value = this.#argument(arg, 'any', dot);
      if (isTrue(value) === stopsAt) return value;
    }
    return piped === nothing ? value : piped;
  }

  /** Evaluates an operand for a parameter of this type, and throws if it does not fit. */
  #argument(node: Operand, parameter: 'string' | 'any', dot: Any): Any {
    this.node = node;
    if (node.kind === 'nil') {
      if (parameter === 'string') throw this.error('cannot assign nil to string');
      return undefined;
    }
    if (parameter === 'string' && (node.kind === 'bool' || node.kind === 'number'))
      throw this.error(`expected string; found ${node.text}`);
    return this.#typed(this.#operand(node, dot), parameter);
  }

  /** Evaluates an operand on its own, without arguments. */
  #operand(node: Operand, dot: Any): Any {
    if (node.kind === 'field') return this.#fields(dot, node.names, false);
    if (node.kind === 'variable') return this.#variableFields(node, false);
    if (node.kind === 'pipeline') return this.pipeline(node.pipeline, dot);
    if (node.kind === 'function') return this.#call(node.name, [], nothing, dot, node);
    if (node.kind === 'chain') return this.#chain(node, dot, false);
    return this.#literal(node, dot);
  }

  /** Returns the value if it fits the parameter's type, and throws otherwise. */
  #typed(value: Any, parameter: 'string' | 'any'): Any {
    if (parameter === 'any' || value?.kind === 'string') return value;
    if (value === undefined) throw this.error('invalid value; expected string');
    throw this.error(`wrong type for value; expected string; got ${typeOf(value)}`);
  }
}
