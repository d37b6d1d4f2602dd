// Follows a pointer from its press to its release. A press that does not move stays a click, and Escape gives a drag up.
import type { Point } from './layout.ts';

export interface Dragging {
  /** Called for each move, with the pointer's place in the window. */
  readonly move: (at: Point) => void;
  readonly drop: (at: Point) => void;
  /** Called after a drop, and when the drag is given up. */
  readonly end: () => void;
}

/** Pixels that the pointer has to move before a press is a drag. */
const slack = 5;

export function drag(press: PointerEvent, { move, drop, end }: Dragging): void {
  const listening = new AbortController();
  const { signal } = listening;
  let hasBegun = false;
  const finish = (): void => {
    listening.abort();
    end();
  };
  const moved = ({ clientX: x, clientY: y }: PointerEvent): void => {
    hasBegun ||= Math.hypot(x - press.clientX, y - press.clientY) > slack;
    if (hasBegun) move({ x, y });
  };
  const released = ({ clientX: x, clientY: y }: PointerEvent): void => {
    if (hasBegun) {
      // The browser sends a click after the release, which would select what lies there.
      addEventListener('click', (click) => click.stopPropagation(), { capture: true, signal: AbortSignal.timeout(0) });
      drop({ x, y });
    }
    finish();
  };
  addEventListener('pointermove', moved, { signal });
  addEventListener('pointerup', released, { signal });
  addEventListener('pointercancel', finish, { signal });
  addEventListener('keydown', ({ key }) => key === 'Escape' && finish(), { signal });
}
