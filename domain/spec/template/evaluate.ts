/** Evaluates a parsed template, by the rules and with the error texts of Go's text/template. */
import { quote } from '../go-text.ts';
import type { TemplateBudget } from './budget.ts';
import { Expressions, type EvaluationResources } from './expressions.ts';
import { sprint } from './format.ts';
import type { Branch, List, Pipeline, Statement, TemplateSet } from './nodes.ts';
import { type Any, indirect, isTrue, sortedEntries, string, type Value } from './value.ts';

/** How a statement ended. */
type Flow = 'go on' | 'break' | 'continue';

/** Maximum depth of templates that call each other. */
const depthMax = 200;

/**
 * One run of a template. `dot` is the current value, which a template writes as `.`. The budget limits the output's size and the number
 * of steps, so a step without output calls `spend(0)`.
 */
export class Evaluation {
  readonly #templates: TemplateSet;
  readonly #name: string;
  readonly #data: Value;
  readonly #budget: TemplateBudget;
  readonly #expressions: Expressions;
  #depth = 0;
  #out = '';

  /** Prepares the evaluation of the template called `name`, which may call the other `templates`. */
  constructor(templates: TemplateSet, name: string, data: Value, resources: EvaluationResources) {
    this.#templates = templates;
    this.#name = name;
    this.#data = data;
    this.#budget = resources.budget;
    this.#expressions = new Expressions(name, data, resources);
  }

  run(): string {
    this.#list(this.#templates.get(this.#name) ?? [], this.#data);
    return this.#out;
  }

  #print(text: string): void {
    this.#budget.spend(text.length);
    this.#out += text;
  }

  #list(list: List, dot: Any): Flow {
    for (const statement of list) {
      this.#budget.spend(0);
      const flow = this.#statement(statement, dot);
      if (flow !== 'go on') return flow;
    }
    return 'go on';
  }

  #statement(statement: Statement, dot: Any): Flow {
    switch (statement.kind) {
      case 'text':
        this.#print(statement.text);
        return 'go on';
      case 'action':
        return this.#action(statement.pipeline, dot);
      case 'break':
      case 'continue':
        return statement.kind;
      case 'if':
      case 'with':
        return this.#scoped(() => this.#condition(statement, dot));
      case 'range':
        return this.#scoped(() => this.#range(statement, dot));
      case 'template':
        return this.#template(statement, dot);
    }
  }

  /** Runs a function in a new scope: the variables that it declares are removed afterwards. */
  #scoped<T>(run: () => T): T {
    const outerVariableCount = this.#expressions.variables.length;
    const result = run();
    this.#expressions.variables.length = outerVariableCount;
    return result;
  }

  #action(pipeline: Pipeline, dot: Any): Flow {
    const value = this.#expressions.pipeline(pipeline, dot);
    if (pipeline.variables.length > 0) return 'go on';
    const shown = indirect(value);
    this.#print(shown === undefined ? '<no value>' : sprint([shown]));
    return 'go on';
  }

  #condition({ kind, pipeline, body, otherwise }: Statement & Branch, dot: Any): Flow {
    const value = this.#expressions.pipeline(pipeline, dot);
    if (isTrue(value)) return this.#list(body, kind === 'with' ? value : dot);
    return otherwise === undefined ? 'go on' : this.#list(otherwise, dot);
  }

  #range(branch: Branch, dot: Any): Flow {
    const { pipeline, body, otherwise } = branch;
    const value = this.#expressions.pipeline(pipeline, dot);
    let isEmpty = true;
    for (const [key, element] of this.#elements(value, pipeline)) {
      isEmpty = false;
      this.#budget.spend(0);
      this.#setLoopVariables(pipeline, key, element);
      const flow = this.#scoped(() => this.#list(body, element));
      if (flow === 'break') return 'go on';
    }
    return isEmpty && otherwise !== undefined ? this.#list(otherwise, dot) : 'go on';
  }

  *#elements(value: Any, { variables }: Pipeline): Generator<readonly [key: Any, element: Any]> {
    const item = indirect(value);
    if (item === undefined) return;
    if (item.kind === 'map') {
      for (const [key, element] of sortedEntries(item.value)) yield [string(key), string(element)];
    } else if (item.kind === 'int') {
      if (variables.length > 1)
        throw this.#expressions.error(
          `can't use ${item.value} to iterate over more than one variable`,
        );
      for (let i = 0n; i < item.value; i += 1n) yield [undefined, { ...item, value: i }];
    } else throw this.#expressions.error(`range can't iterate over ${sprint([item])}`);
  }

  /** Sets the variables of a `range`. A single one gets the element. Of two, the first gets the key and the second the element. */
  #setLoopVariables({ variables, isAssignment }: Pipeline, key: Any, element: Any): void {
    const values = variables.length > 1 ? [key, element] : [element];
    for (const [i, name] of variables.entries()) {
      const variable = isAssignment
        ? this.#expressions.variable(name)
        : this.#expressions.variables.at(i - variables.length);
      if (variable !== undefined) variable.value = values[i];
    }
  }

  #template(statement: Statement & { kind: 'template' }, dot: Any): Flow {
    this.#expressions.node = statement;
    const { name, pipeline } = statement;
    const list = this.#templates.get(name);
    if (list === undefined) throw this.#expressions.error(`template ${quote(name)} not defined`);
    if (this.#depth === depthMax)
      throw this.#expressions.error(`exceeded maximum template depth (${depthMax})`);
    const data = pipeline === undefined ? undefined : this.#expressions.pipeline(pipeline, dot);
    const outside = {
      variables: this.#expressions.variables,
      template: this.#expressions.template,
    };
    this.#expressions.variables = [{ name: '$', value: data }];
    this.#expressions.template = name;
    this.#depth += 1;
    this.#list(list, data);
    this.#depth -= 1;
    this.#expressions.template = outside.template;
    this.#expressions.variables = outside.variables;
    return 'go on';
  }
}
