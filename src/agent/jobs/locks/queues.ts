// Serializes asynchronous work per key.

export function createKeyedQueue(): <Value>(key: string, work: () => Promise<Value>) => Promise<Value> {
  const tails = new Map<string, Promise<unknown>>();
  return (key, work) => {
    const result = (tails.get(key) ?? Promise.resolve()).then(work);
    const leave = (): boolean => tails.get(key) === last && tails.delete(key);
    const last = result.then(leave, leave); // the caller gets the error
    tails.set(key, last);
    return result;
  };
}
