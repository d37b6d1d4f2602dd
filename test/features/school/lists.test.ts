// Reads class lists in the forms that school systems and spreadsheets export.
import { describe, expect, it } from 'vitest';
import { errorMessage } from '../../../src/base/errors.ts';
import { parseChosenColumns } from '../../../src/features/school/lists/columns.ts';
import { type ListOptions, readUserList } from '../../../src/features/school/lists/read-list.ts';

function read(content: string | Buffer, options: Partial<ListOptions> = {}) {
  return readUserList({ source: 'list.csv', bytes: Buffer.from(content) }, { today: '2031-09-01', ...options });
}

/** Returns what is known of each person, separated by bars. */
function people(content: string | Buffer, options?: Partial<ListOptions>): readonly string[] {
  return read(content, options).people.map(({ login, fullName, status, school = {} }) =>
    [login, fullName, school.className, school.schoolId, school.born]
      .concat(school.teaches && `teaches ${school.teaches}`, status?.locked && 'locked')
      .filter((each) => each !== undefined)
      .join('|'),
  );
}

const notes = (content: string | Buffer): string => read(content).notes.join('\n');
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

describe('a class list', () => {
  it.each([
    [
      'Google Admin',
      'First Name [Required],Last Name [Required],Email Address [Required],Org Unit Path [Required],Status [READ ONLY]\n' +
        'Ada,Finch,Ada@s.example,/Students/5C,Active\nBo,Reed,bo@s.example,/Gone,Suspended\nCy,Ash,cy@s.example,/Staff,Active',
      ['Ada Finch|5C|ada@s.example', 'Bo Reed|bo@s.example|locked', 'Cy Ash|cy@s.example'],
    ],
    [
      'Microsoft 365',
      '\ufeffUser name,First name,Last name,Display name,Department\nada@s.example,,,Ada Finch,5C',
      ['Ada Finch|5C|ada@s.example'],
    ],
    ['Moodle', 'username,firstname,lastname,cohort1\nada.finch,Ada,Finch,5c', ['ada.finch|Ada Finch|5c']],
    [
      'WebUntis',
      'name\tlongName\tforeName\tklasse.name\texitDate\tid\nFinAda\tvon Fink\tAda\t5c\t\t71\nRieBo\tRied\tBo\t5c\t31.07.2031\t72',
      ['Ada von Fink|5c|71', 'Bo Ried|72|locked'],
    ],
    [
      'SIMS',
      'Legal Surname,Legal Forename,Year,Reg,DOB,UPN\nFinch,Ada,Year 5,5JB,09 May 2021,A1',
      ['Ada Finch|5JB|A1|2021-05-09'],
    ],
    [
      'OneRoster',
      'sourcedId,enabledUser,role,username,givenName,familyName,grades\n' +
        's1,true,student,88,Ada,Finch,05\ns2,true,guardian,pf,Pat,Finch,\ns3,false,student,bo,Bo,Reed,05',
      ['Ada Finch|05|s1', 'bo|Bo Reed|s3|locked'],
    ],
    ['sophomorix', 'Export\n5c;Fink;Ada Marie;9.5.2021;71;\n', ['Ada Marie Fink|5c|71|2021-05-09']],
    ['sophomorix for teachers', 'teachers;Esch;Udo;01.02.1980;esch;---;\n', ['esch|Udo Esch|1980-02-01']],
    ['a particle', 'Roepnaam;Tussenvoegsel;Achternaam\nAda;de;Vink\nBo;-;Riet', ['Ada de Vink', 'Bo Riet']],
    [
      'two surnames, and a class in two columns',
      'Nombre;Apellido 1;Apellido 2;Curso;Grupo\nAda;Paz;Gil;2º ESO;B\nBo;Rey;;3;B',
      ['Ada Paz Gil|2º ESO B', 'Bo Rey|3B'],
    ],
    ['qualified headings', "Nom de l'élève;Prénom de l'élève\nLE GALL;Ada", ['Ada LE GALL']],
    ['"Last, First" alone', 'de Vink, Ada\nReed Jr., Bo\nKaya, Ad', ['Ada de Vink', 'Bo Reed Jr.', 'Ad Kaya']],
    ['a nickname', 'Student Name\n"Finch, Adelaide ""Ada"""', ['Adelaide “Ada” Finch']],
    ['the family name first', 'ФИО;Класс\nОрлов Пётр Ильич;5В', ['Орлов Пётр Ильич|5В']],
    ['a class among the groups', 'name,groups\nAda Finch,5c video', ['Ada Finch|5c']],
    ['titles and a total', 'Name;Vorname;Klasse\nKlasse 5c;;\nFink;Ada;5c\nAnzahl: 1;;\nTotal;;1', ['Ada Fink|5c']],
    [
      'a row for each course',
      'id,name,class,role\n7,Ada Finch,5c,\n7,ADA FINCH,5c,\n9,Cy Ash,5c,teacher\n9,Cy Ash,6a,teacher',
      ['Ada Finch|5c|7', 'Cy Ash|9|teaches 5c,6a'],
    ],
    [
      'numbers that a spreadsheet has formatted',
      'id;name;class\n41.001;Ada Finch;5.0\n="007";Bo Reed;5\n#N/A;Cy Ash;5\n#Di;Elm;5',
      ['Ada Finch|5|41001', 'Bo Reed|5|007', 'Cy Ash|5'],
    ],
  ])('is read in the form of %s', (_, content, expected) => {
    expect(people(content)).toEqual(expected);
  });

  it.each([
    ['1', '2', 'only counts the rows'],
    ['5', '5', 'several people have 5'],
    ['1.2E+11', '1.3E+11', 'has rounded numbers'],
  ])('does not take %s and %s for ids', (first, second, note) => {
    const list = `id,name\n${first},Ada Finch\n${second},Bo Reed`;
    expect([people(list), notes(list)]).toEqual([['Ada Finch', 'Bo Reed'], expect.stringContaining(note)]);
  });

  it.each([
    [['5/9/2021', '5/19/2021'], '2021-05-09'],
    [['9/5/21', '19/5/21'], '2021-05-09'],
    [['2021-05-09T00:00:00'], '2021-05-09'],
    [['9. Mai 2021'], '2021-05-09'],
    [['44325'], '2021-05-09'],
    [['31.02.2021'], undefined],
  ])('reads the first date of %j as %s', (dates, day) => {
    const list = `name;dob\n${dates.map((date) => `Ada Finch;${date}`).join('\n')}`;
    expect(read(list).people[0]?.school?.born).toBe(day);
  });

  it('does not lock an account by a date whose day may be either part', () => {
    const list = 'name,leaving date\nAda Finch,10/07/2031';
    expect([people(list), notes(list)]).toEqual([['Ada Finch'], expect.stringContaining('either part')]);
  });

  it('says when it finds no family names, or the same name twice', () => {
    expect(notes('First name,Perhe\nAda,Finch')).toContain('no column of family names');
    expect(notes('Ada Finch\nAda Finch')).toContain('list.csv:2: Ada Finch is in list.csv:1 too');
  });

  it('takes columns and the class from options', () => {
    const columns = parseChosenColumns;
    expect(people('Perhe,Etu,id\nFinch,Ada,7', { columns: columns('family=Perhe,given=Etu,id=') })).toEqual([
      'Ada Finch',
    ]);
    expect(people('sep=;\nFinch;Ada', { columns: columns('family=1,given=2'), className: '5c' })).toEqual([
      'Ada Finch|5c',
    ]);
    expect(() => read('name\nAda Finch', { columns: columns('class=Room') })).toThrow('has no column "Room"');
  });

  it('is refused if the family name would be a guess', () => {
    expect(() => read('Finch;Ada;5c')).toThrow('no heading says');
    expect(() => read('71;Fink;Ada;09.05.2021')).toThrow('no heading says');
  });
});

describe('a list that is not Unicode', () => {
  function refusal(content: string, options?: Partial<ListOptions>): string {
    try {
      read(bytes(content), options);
    } catch (error) {
      expect(error).toMatchObject({ code: 'import.encoding' });
      return errorMessage(error).replace(/ +/g, ' ');
    }
    throw new Error('the list was read');
  }

  it.each([
    ['windows-1252', 'name\nJo\xe3o Gu\xf0nason', 'João Guðnason', 'João Guðnason'],
    ['windows-1250', 'Jm\xe9no;P\xf8\xedjmen\xed\nJi\xf8\xed;Mal\xfd', 'Jméno;Příjmení', 'Jiří Malý'],
    ['windows-1251', '\xd4\xc8\xce\n\xce\xf0\xeb\xee\xe2 \xdf\xed', 'ФИО', 'Орлов Ян'],
    ['macintosh', 'Nom;Pr\x8enom\rM\x9fller;Ren\x8e', 'Nom;Prénom', 'René Müller'],
    ['cp850', 'name\nJ\x94rg M\x81ller', 'Jörg Müller', 'Jörg Müller'],
    ['gb18030', '\xd0\xd5\xc3\xfb\n\xcd\xf5\xd0\xa1\xc3\xf7', '姓名', '王小明'],
  ])('in %s is refused with that reading of a line, until the encoding is named', (encoding, content, line, name) => {
    expect(refusal(content)).toMatch(new RegExp(`^ ${encoding} .* ${line}$`, 'm'));
    expect(people(bytes(content), { encoding })).toEqual([name]);
  });

  it.each<[string, string, string, Partial<ListOptions>?]>([
    ['a column', 'name;password;class\nJ\xf6rg;top;5a', 'Jörg;...;5a'],
    ['a column that farm does not know', 'name;PIN\nJ\xf6rg;top', 'Jörg;...'],
    ['a chosen column', 'top,J\xf6rg', '...,Jörg', { columns: parseChosenColumns('password=1,full=2') }],
    ['a list without a heading', 'J\xf6rg;Ash;top\xe4', '...ö...'],
    ['the first column of such a list', 'top\xe4;Ada;Ash', '...ä...'],
    ['the only letter that is not ASCII', 'name;password\nAda;top\xe4\nJ\xf6rg;top', 'password\n line 3 reads'],
    ['a row whose cells have slipped', 'class;name;password\nJ\xf6rg;top', 'it may have a password'],
    ['a passwd file', 'jo:top:1001:100:J\xf6rg:/home/jo:/bin/sh', 'jo:...:...:...:Jörg:...:...'],
    ['LDIF', 'dn: uid=jo\nuserPassword: top\xe4\ncn: J\xf6rg', 'cn: Jörg'],
  ])('is shown without the password in %s', (_, content, shown, options) => {
    expect(refusal(content, options)).toContain(shown);
    expect(refusal(content, options)).not.toContain('top');
  });

  it('is shown without control characters', () => {
    expect(refusal('name\nJ\xf6rg \x1b[2J\x9b\x81')).not.toMatch(/[^\P{Cc}\n]/u);
  });

  it('is told apart from one that mixes encodings', () => {
    expect(refusal('name\nJ\xc3\xb6rg\nRen\xe9')).toContain('line 3 is not UTF-8, although earlier lines are');
  });

  it('takes other names of an encoding, which does not apply to Unicode', () => {
    expect(people(bytes('name\n\xdf\xed'), { encoding: 'cp1251' })).toEqual(['Ян']);
    expect(people('name\nJörg', { encoding: 'cp1251' })).toEqual(['Jörg']);
    expect(() => read('name\nAda', { encoding: 'russian' })).toThrow('unknown encoding');
  });
});
