// Types for importing programs and templates `with { type: 'text' }`. The build embeds their text.
declare module '*.pl' {
  const text: string;
  export default text;
}
declare module '*.pm' {
  const text: string;
  export default text;
}
declare module '*.sh' {
  const text: string;
  export default text;
}
declare module '*.hbs' {
  const text: string;
  export default text;
}
