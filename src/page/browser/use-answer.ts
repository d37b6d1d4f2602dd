// Gives a component the answer of the API at a path, and asks again now and then.
import { useEffect, useState } from 'preact/hooks';
import { ask, refusalText } from './ask.ts';

interface Answered<Answer> {
  readonly answer?: Answer;
  readonly refusal?: string;
}

/** Returns an empty object until the first answer. `every`: milliseconds between an answer and the next question; without it, one question is made. */
export function useAnswer<Answer>(path: string, every?: number, after = 0): Answered<Answer> {
  const [last, setLast] = useState<Answered<Answer> & { readonly path?: string }>({});
  useEffect(() => {
    let isWanted = true;
    const again = async (): Promise<void> => {
      const answered = await ask<Answer>(path).then(
        (answer) => ({ answer }),
        (error: unknown) => ({ refusal: refusalText(error) }),
      );
      if (!isWanted) return;
      setLast({ ...answered, path });
      if (every !== undefined) timer = setTimeout(again, every);
    };
    let timer = setTimeout(again, after);
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [path, every, after]);
  return last.path === path ? last : {};
}
