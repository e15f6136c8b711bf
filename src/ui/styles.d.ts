/** The build bundles the style sheets that a file imports. */
declare module '*.css';
