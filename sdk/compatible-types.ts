/** Types that keep programs compiling which were written while specs, objects and events had no types. */

/**
 * A read-only list that can be cast to a list of the program's own type: `items as Task[]`. TypeScript allows a cast if one member of a
 * union fits, and `never[]` fits every list.
 */
export type Castable<Item> = readonly Item[] | (readonly Item[] & never[]);

/**
 * The result of a method whose fakes may return less exact types. `Fake` is a type parameter of the method, with the default `never`.
 *
 * - Where the real method is called, passed or assigned, `Fake` is `never`, and this type is `Exact`.
 * - Where a fake is assigned to the method, `Fake` is unresolved. TypeScript then accepts the `value` of either branch, and so `Loose`.
 * - In `ReturnType`, from which mock libraries take their types, `Fake` is `unknown`, and this type is `Derived`.
 */
export type Faked<Fake, Exact, Loose, Derived> =
  | (unknown extends Fake ? Derived : Exact)
  | ([Fake] extends [unknown] ? { value: never } : { value: Loose })['value'];

/** A mock's result, which may be partial although programs read it as the exact type. Only `any` allows both. */
// oxlint-disable-next-line typescript/no-explicit-any
export type MockedResult = any;

/** A stream from which programs read and infer `Item`, but to which they can assign a generator of any items. */
export interface MockedStream<Item> extends AsyncGenerator<Item, void> {
  next: MockedStep<Item, [] | [MockedResult]>;
  return: MockedStep<Item, [value: void | PromiseLike<void>]>;
  throw: MockedStep<Item, [error: unknown]>;
  [Symbol.asyncIterator](): MockedStream<Item>;
}

/** The signature is repeated because TypeScript replaces `Fake` with `any` when it checks an assignment to overloads. */
export interface MockedStep<Item, Args extends unknown[]> {
  <Fake extends never = never>(...args: Args): Promise<IteratorResult<Item, void> | Fake>;
  <Fake extends never = never>(...args: Args): Promise<IteratorResult<Item, void> | Fake>;
}

/**
 * `Expected`, except that values of the type `unknown` are left for the managers to check. The value must still match `Base`.
 * Where nothing is inferred, as in `Parameters` or a fake's parameter, this type is exactly `Expected`.
 */
export type WithUnknowns<Given, Expected, Base = unknown> = Given extends unknown
  ? keyof Given extends never
    ? Expected
    : Base & Given & Checked<Given, Expected>
  : never;

type Checked<Given, Expected> = unknown extends Given
  ? unknown
  : Given extends object
    ? CheckedObject<Given, Expected>
    : Expected;

type CheckedObject<Given, Expected> = Expected extends readonly (infer Item)[]
  ? Given extends readonly (infer GivenItem)[]
    ? readonly Checked<GivenItem, Item>[]
    : Expected
  : Expected extends object
    ? { [Key in keyof Given]: CheckedField<Given[Key], Expected, Key> } & {
        [Key in keyof Expected]: unknown;
      }
    : Expected;

/** An index signature names no field, and `object` accepts every field. Any other unknown field is misspelled. */
type CheckedField<Value, Expected, Key> = Key extends keyof Expected
  ? Checked<Value, Expected[Key]>
  : string extends Key
    ? unknown
    : keyof Expected extends never
      ? unknown
      : never;
