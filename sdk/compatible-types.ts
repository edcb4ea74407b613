/** Types that keep programs compiling which were written while specs, objects and events had no types. */

/**
 * A read-only list that can be cast to a list of the program's own type: `items as Task[]`. TypeScript allows a cast if one member of a
 * union fits, and `never[]` fits every list.
 */
export type Castable<Item> = readonly Item[] | (readonly Item[] & never[]);

/**
 * What a fake of a method may return besides the exact type. `Fake` is a type parameter of the method.
 *
 * - Where the real method is called, passed or assigned, `Fake` is `never`, and so is this type.
 * - Where a fake is assigned to the method, `Fake` is unresolved. TypeScript then accepts the `value` of either branch.
 * - Where one side has overloads, TypeScript replaces `Fake` with `any`. The method itself must therefore have a single signature.
 */
export type Faked<Fake, Loose> =
  | Fake
  | ([Fake] extends [never] ? { value: never } : { value: Loose })['value'];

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
