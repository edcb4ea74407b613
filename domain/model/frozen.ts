/** Makes a type deeply readonly. */
export type Frozen<T> = T extends object ? FrozenObject<T> : T;

type FrozenObject<T> = keyof T extends never ? T : { readonly [Key in keyof T]: Frozen<T[Key]> };
