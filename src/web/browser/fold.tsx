// Collapsible sections that fetch data only while open.
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { useApi } from './use-api.ts';

export function Fold({ title, children }: { readonly title: string; readonly children: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen && children}
    </details>
  );
}

/** Shows text from the API. With `every`, polls and follows the end unless the user has scrolled up. */
export function Printout({ path, every }: { readonly path: string; readonly every?: number }) {
  const { answer, refusal } = useApi<{ text: string }>(path, { intervalMs: every });
  const text = refusal ?? (answer === undefined ? 'Loading …' : answer.text || 'Nothing.');
  const box = useRef<HTMLPreElement>(null);
  const isAtEnd = useRef(true);
  useLayoutEffect(() => {
    if (every !== undefined && isAtEnd.current) box.current?.scrollTo({ top: box.current.scrollHeight });
  });
  const scrolled = ({
    currentTarget: { scrollHeight, scrollTop, clientHeight },
  }: {
    readonly currentTarget: HTMLElement;
  }): void => {
    isAtEnd.current = scrollHeight - scrollTop - clientHeight < 20;
  };
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys scroll only what has the focus
    <pre class="printout" tabIndex={0} ref={box} onScroll={scrolled}>
      {text}
    </pre>
  );
}
