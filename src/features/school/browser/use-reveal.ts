// Hook that scrolls an element into view.
import { useLayoutEffect, useRef } from 'preact/hooks';

/** Returns the ref for an element that must be seen whenever it gets new `content`. */
export function useReveal(content: unknown) {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (content !== undefined) element.current?.scrollIntoView({ block: 'nearest' });
  }, [content]);
  return element;
}
