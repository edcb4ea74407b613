/**
 * The result of an attempt to get an image from a registry or from other nodes. `not-found` means that there is no source to try and
 * no error to show: no node offers the image, or the reference is an image ID, which cannot be pulled. A registry's own "not found"
 * response is an `error`.
 */
export type FetchResult = 'fetched' | FetchFailure;
export type FetchFailure = 'not-found' | { readonly error: string };

/** Returns the result of an attempt that failed with this message. An empty message counts as `not-found`. */
export const fetchFailure = (error: string): FetchFailure =>
  error === '' ? 'not-found' : { error };

/** Returns a failure's error message, or an empty string for `not-found`. */
export const fetchErrorText = (failure: FetchFailure): string =>
  failure === 'not-found' ? '' : failure.error;
