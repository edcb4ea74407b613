/** Types that keep programs compiling which were written while specs, objects and events had no types. */

/**
 * A read-only list that can be cast to a list of the program's own type: `items as Task[]`. TypeScript allows a cast if one member of a
 * union fits, and `never[]` fits every list.
 */
export type Castable<Item> = readonly Item[] | (readonly Item[] & never[]);

/**
 * What a fake of a method may return besides the exact type. In a call, `Fake` is `never`, and so is this type. When TypeScript compares a
 * fake with an overloaded method, it replaces type parameters with `any`. The method therefore needs two signatures.
 */
export type Faked<Fake, Loose> = Fake extends unknown ? Loose : never;

/**
 * `Expected`, except that values of the type `unknown` are left for the managers to check. The first case applies where nothing is
 * inferred, as in a fake's parameter.
 */
export type WithUnknowns<Given, Expected> = Given extends unknown
  ? keyof Given extends never
    ? Expected
    : Given & Checked<Given, Expected>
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
