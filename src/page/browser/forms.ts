// Reads the fields of a form that was sent, in place of the browser.

/** Returns a function that gives the text of a field by its name; empty for a field that is not there. */
export function fieldsOf(event: SubmitEvent): (name: string) => string {
  event.preventDefault();
  const data = event.target instanceof HTMLFormElement ? new FormData(event.target) : new FormData();
  return (name) => String(data.get(name) ?? '');
}
