// Hook that fetches an API path and optionally polls it.
import { useEffect, useState } from 'preact/hooks';
import { apiErrorText, callApi } from './api-client.ts';

interface ApiState<Result> {
  readonly answer?: Result;
  readonly refusal?: string;
}

/** Returns {} until the first response. Without `intervalMs`, fetches once. */
export function useApi<Result>(path: string, intervalMs?: number, delayMs = 0): ApiState<Result> {
  const [last, setLast] = useState<ApiState<Result> & { readonly path?: string }>({});
  useEffect(() => {
    let isActive = true;
    const poll = async (): Promise<void> => {
      const state = await callApi<Result>(path).then(
        (answer) => ({ answer }),
        (error: unknown) => ({ refusal: apiErrorText(error) }),
      );
      if (!isActive) return;
      setLast({ ...state, path });
      if (intervalMs !== undefined) timer = setTimeout(poll, intervalMs);
    };
    let timer = setTimeout(poll, delayMs);
    return () => {
      isActive = false;
      clearTimeout(timer);
    };
  }, [path, intervalMs, delayMs]);
  return last.path === path ? last : {};
}
