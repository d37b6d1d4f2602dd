// Reads the role that a class list gives a person. Pure.

/** `title` is a teacher's too, but no reason to change somebody who is a pupil already. */
export type Role = 'pupil' | 'relative' | 'teacher' | 'title' | 'doubtful' | 'unknown';

/** Matches any of these comma-separated patterns as a whole word, in any script. */
const anyWord = (words: string, flags = ''): RegExp =>
  new RegExp(`(?<!\\p{L})(?:${words.split(/,\s*/).join('|')})(?!\\p{L})`, `iu${flags}`);

const teacherWords =
  '(?:editing)?teachers?|faculty|teaching staff|lehrer(?:in)?|lehrkraft|enseignante?s?|professeure?s?|profesor(?:a|es)?|docente?n?|leraar';
const otherStaffWords = 'staff|administrators?|aide';

/** In a column for the role, or in place of a class. */
export const staffWords = new RegExp(`\\b(?:${teacherWords}|${otherStaffWords})\\b`, 'i');

const plainTeacher = new RegExp(`\\b(?:${teacherWords})\\b|^(?:${otherStaffWords})$`, 'i');
const titles = anyWord(`\\p{L}+teacher, headmaster, headmistress, (?:^|vice.|assistant |deputy )principal$, lecturer,
  instructor, \\p{L}*lehr(?:er|erin|kraft|kräfte|person), schulleiter(?:in)?, dozent(?:in)?, institut(?:eur|rice),
  maestr[oa], professor(?:a|e|essa)?, insegnante, lerares, \\p{L}*leerkracht, nauczyciel(?:ka)?, učite[lľ](?:ka|j|jica)?,
  tanár, lärare, lærer, opettaja, öğretmen, учитель, вчитель, 教师, 教師, 교사`);
const pupils =
  anyWord(`student\\p{L}*, pupils?, learners?, sch(?:ü|ue?)ler\\p{L}*, [ée]l[èe]ve?s?, [ée]tudiante?, alumn[oa]s?,
  estudiante, leerling, alunn?[oa], uczeń, žák, öğrenci, ученик, учень, 学生`);
/** A column `Title` may have these instead of roles. */
const formsOfAddress = /^(?:mr|ms|miss|mx|master)\.?$/i;
const relatives = anyWord(
  `parents?, (?:legal )?guardians?, relatives?, carers?, mother, father, eltern(?:teil)?, mutter, vater,
  (?:erziehungs|sorge)berechtigter?, père, mère, padre, madre, ouders?, verzorger, genitore`,
  'g',
);

/** Phrases that name whom an adult works with: `Teacher of deaf pupils`, `Student support teacher`. */
const fieldOfWork =
  /(?<=\b(?:of|for|für|de|des|pour|para|voor) )(?:\S+ ){0,3}(?:students|pupils|learners|children|schüler|élèves|enfants|alumnos|leerlingen)|(?:student|pupil|learner|child|parent) (?:support|services|welfare|premium|development|protection|liaison)|child(?:hood|care)|(?:children|women|men)['’]s|(?<=(?:teaching|classroom|instructional|education)) aide/gi;
/** Words beside which `teacher` may describe somebody else: `Student teacher`, `Teacher's child`. */
const doubtfulWords =
  /student|pupil|learner|sch(?:ü|ue?)ler|[ée]l[èe]ve|alumn|leerling|child|enfant|parent|helper|retired|\b(?:former|kid|kind|son|daughter|ex|no|not|kein)\b|\bnon[ -](?!editing|titulaire)|['’]s\b|. aide|aide[ -]|\?/i;

export function roleOf(text = ''): Role {
  if (!/[\p{L}\d]/u.test(text) || formsOfAddress.test(text)) return 'pupil';
  const isDoubtful = doubtfulWords.test(text.replace(fieldOfWork, ''));
  if (staffWords.test(text)) {
    if (isDoubtful) return 'doubtful';
    return plainTeacher.test(text) && !doubtfulWords.test(text) && !/assist|trainee/i.test(text) ? 'teacher' : 'title';
  }
  if (titles.test(text)) return isDoubtful || pupils.test(text) ? 'unknown' : 'title';
  const rest = text.replace(relatives, '');
  if (rest === text) return pupils.test(text) ? 'pupil' : 'unknown';
  return /^(?:\P{L}|or|and)*$/iu.test(rest) ? 'relative' : 'unknown';
}

export function isTeaching(role: Role): boolean {
  return role === 'teacher' || role === 'title';
}
