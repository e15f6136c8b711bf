/** Rejects with what `tooLate` returns unless the promise settles in time. @param ms may be negative */
export function within<T>(ms: number, promise: Promise<T>, tooLate: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    // An answer that arrived while the process was busy is read after the timer and before the immediate.
    const timer = setTimeout(() => setImmediate(() => reject(tooLate())), Math.max(0, ms));
    promise.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

/** Like `within`, but resolves to undefined when the time is over. */
export function unlessLate<T>(ms: number, promise: Promise<T>): Promise<T | undefined> {
  const late = new Error('too late');
  return within(ms, promise, () => late).catch((error) => (error === late ? undefined : Promise.reject(error)));
}
