// The build puts these in place of the globals of the same names.
export const { Buffer, performance, process } = globalThis;
