// Hook that fetches an API path and optionally polls it.
import { useEffect, useState } from 'preact/hooks';
import { apiErrorText, callApi } from './api-client.ts';

interface ApiState<Result> {
  readonly answer?: Result;
  readonly refusal?: string;
}

interface ApiOptions {
  /** Without it, the path is fetched once, and on `reload`. */
  readonly intervalMs?: number | undefined;
  readonly delayMs?: number;
  /** A change of this value fetches the path again. */
  readonly version?: string | number | undefined;
}

/** Has no state until the first response, or without a path. */
export function useApi<Result>(
  path: string | undefined,
  { intervalMs, delayMs = 0, version }: ApiOptions = {},
): ApiState<Result> & { readonly reload: () => void } {
  const [last, setLast] = useState<ApiState<Result> & { readonly path?: string }>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    if (path === undefined) return undefined;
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
  }, [path, intervalMs, delayMs, version, reloads]);
  return { ...(last.path === path ? last : {}), reload: () => setReloads((count) => count + 1) };
}
