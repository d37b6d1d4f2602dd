// Tests generated passwords and logins, and checks hashes against crypt(3) through Perl.
import { describe, expect, it } from 'vitest';
import { loginStem, nameAllocator, splitName } from '../../../src/farm/users/login-names.ts';
import { hashPassword, isUsableHash, makePassword, passwordProblem } from '../../../src/farm/users/passwords.ts';
import { crypt } from '../../support/crypt.ts';

describe('a hash', () => {
  const lengths = [1, 2, 63, 64, 65, 128, 256].map((length) => 'abcdefg'.repeat(40).slice(0, length));
  it.each([...lengths, 'Grüße, 世界 $6$ "x"'])('of password %# matches crypt(3)', (password) => {
    const hash = hashPassword(password);
    expect(hash).toMatch(/^\$6\$[./\w]{16}\$[./\w]{86}$/);
    expect(crypt(password, hash)).toBe(hash);
    expect(isUsableHash(hash)).toBe(true);
  });

  it('has a unique salt and matches no other password', () => {
    const hash = hashPassword('secret');
    expect(hashPassword('secret')).not.toBe(hash);
    expect(crypt('Secret', hash)).not.toBe(hash);
  });
});

describe('a password', () => {
  it('uses only unambiguous characters', () => {
    expect(makePassword()).toMatch(/^[a-hjkmnp-x2-9]{12}$/);
  });

  it.each(['', 'a\tb', 'a\0', 'ü'.repeat(129)])('%# is refused, because nobody could log in with it', (password) => {
    expect(passwordProblem(password)).toBeDefined();
  });
});

describe('a login', () => {
  it.each([
    ['Anna Müller', 'amueller'],
    ['Anna Mu\u0308ller', 'amueller'],
    ['Müller-Groß, Anna Maria', 'amuellergross'],
    ['Émile Zoë Nuñez', 'enunez'],
    ["Seán O'Brien", 'sobrien'],
    ['Łukasz Wałęsa', 'lwalesa'],
    ['İpek Yıldız', 'iyildiz'],
    ['Søren Kjær', 'skjaer'],
    ['Nguyễn, Đức', 'dnguyen'],
    ['Cher', 'cher'],
    [`A ${'b'.repeat(40)}`, `a${'b'.repeat(19)}`],
    ['王 芳', 'user'],
    ['Юлия Щукина', 'ishchukina'],
    ['Ελένη Παπαδοπούλου', 'epapadopoulou'],
    ['LE GALL Anne', 'alegall'],
    ['TJ Moss', 'tmoss'],
    ['Ray Boone Jr.', 'rboone'],
    ['?', undefined],
  ])('for %s is %s', (name, login) => {
    expect(loginStem(splitName(name))).toBe(login);
  });

  it('gets a numeric suffix if it is taken', () => {
    expect(['ann', 'bob', 'ann'].map(nameAllocator(['ann', 'ann2']))).toEqual(['ann3', 'bob', 'ann4']);
  });
});
