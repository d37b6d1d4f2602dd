// Runs work that has the same key one after the other.

export function queues(): <Value>(key: string, work: () => Promise<Value>) => Promise<Value> {
  const lasts = new Map<string, Promise<unknown>>();
  return (key, work) => {
    const result = (lasts.get(key) ?? Promise.resolve()).then(work);
    const leave = (): boolean => lasts.get(key) === last && lasts.delete(key);
    const last = result.then(leave, leave); // the caller gets the error
    lasts.set(key, last);
    return result;
  };
}
