// The texts of exams in the web UI, in German, French, Spanish and Italian.
import { translator } from '../../../web/browser/translate.ts';

export const texts = {
  Exam: ['Prüfung', 'Examen', 'Examen', 'Verifica'],
  'New exam': ['Neue Prüfung', 'Nouvel examen', 'Nuevo examen', 'Nuova verifica'],
  'Start exam': ['Prüfung starten', 'Commencer l’examen', 'Empezar el examen', 'Inizia la verifica'],
  'Who writes ({count})': [
    'Wer mitschreibt ({count})',
    'Qui compose ({count})',
    'Quién lo hace ({count})',
    'Chi partecipa ({count})',
  ],
  'The exam blocks the internet and printing, even if they are switched on.': [
    'Die Prüfung sperrt Internet und Drucken, auch wenn sie eingeschaltet sind.',
    'L’examen bloque Internet et l’impression, même s’ils sont activés.',
    'El examen bloquea Internet y la impresión, aunque estén activados.',
    'La verifica blocca Internet e la stampa, anche se sono attivi.',
  ],
  Minutes: ['Minuten', 'Minutes', 'Minutos', 'Minuti'],
  'Allow the spelling check': [
    'Rechtschreibprüfung erlauben',
    'Autoriser le correcteur orthographique',
    'Permitir el corrector ortográfico',
    'Consenti il controllo ortografico',
  ],
  'Open sites, if any': [
    'Erlaubte Seiten, falls nötig',
    'Sites autorisés, s’il y en a',
    'Sitios permitidos, si los hay',
    'Siti consentiti, se servono',
  ],
  'Each pupil gets: {files}': [
    'Alle bekommen: {files}',
    'Chaque élève reçoit : {files}',
    'Cada estudiante recibe: {files}',
    'Ogni studente riceve: {files}',
  ],
  'The start logs out these pupils, and everybody else in the room but teachers. Their unsaved work is lost.': [
    'Der Start meldet diese Schüler/innen ab, und außer Lehrkräften alle anderen im Raum. Nicht gespeicherte Arbeit geht verloren.',
    'Le début déconnecte ces élèves, et toute autre personne dans la salle sauf les enseignants. Le travail non enregistré est perdu.',
    'Al empezar se cierra la sesión de estos estudiantes y de todos los demás en el aula, salvo el profesorado. Se pierde el trabajo sin guardar.',
    'L’inizio disconnette questi studenti e chiunque altro nell’aula, tranne i docenti. Il lavoro non salvato va perso.',
  ],
  '{name}, class {class}, by {teacher}, from {time}': [
    '{name}, Klasse {class}, von {teacher}, ab {time}',
    '{name}, classe {class}, par {teacher}, à partir de {time}',
    '{name}, clase {class}, de {teacher}, desde las {time}',
    '{name}, classe {class}, di {teacher}, dalle {time}',
  ],
  'not logged in': ['nicht angemeldet', 'pas de session', 'sin sesión', 'nessuna sessione'],
  'not logged in, last at {seat}': [
    'nicht angemeldet, zuletzt an {seat}',
    'pas de session, dernier poste : {seat}',
    'sin sesión, último equipo: {seat}',
    'nessuna sessione, ultimo PC: {seat}',
  ],
  'nothing saved': ['nichts gespeichert', 'rien d’enregistré', 'nada guardado', 'nulla di salvato'],
  'saved at {time}': ['gespeichert um {time}', 'enregistré à {time}', 'guardado a las {time}', 'salvato alle {time}'],
  'until {time}': ['bis {time}', 'jusqu’à {time}', 'hasta las {time}', 'fino alle {time}'],
  '+{count} min': ['+{count} Min.', '+{count} min', '+{count} min', '+{count} min'],
  'More time for {who}': [
    'Mehr Zeit für {who}',
    'Plus de temps pour {who}',
    'Más tiempo para {who}',
    'Più tempo per {who}',
  ],
  'More time for all': [
    'Mehr Zeit für alle',
    'Plus de temps pour tous',
    'Más tiempo para todos',
    'Più tempo per tutti',
  ],
  End: ['Beenden', 'Terminer', 'Terminar', 'Termina'],
  'End for {who}': ['Für {who} beenden', 'Terminer pour {who}', 'Terminar para {who}', 'Termina per {who}'],
  'End for all': ['Für alle beenden', 'Terminer pour tous', 'Terminar para todos', 'Termina per tutti'],
  'This logs them out at once, and only saved work is collected.': [
    'Die Abmeldung erfolgt sofort, und nur gespeicherte Arbeit wird eingesammelt.',
    'La session est fermée aussitôt, et seul le travail enregistré est ramassé.',
    'La sesión se cierra al instante, y solo se recoge el trabajo guardado.',
    'La sessione viene chiusa subito, e si ritira solo il lavoro salvato.',
  ],
  'Nothing saved by: {names}': [
    'Nichts gespeichert von: {names}',
    'Rien d’enregistré par : {names}',
    'Nada guardado por: {names}',
    'Nulla di salvato da: {names}',
  ],
  'being collected': ['wird eingesammelt', 'ramassage en cours', 'recogiendo', 'ritiro in corso'],
  collected: ['eingesammelt', 'ramassé', 'recogido', 'ritirato'],
  'Not collected yet. The work is safe on the server: {reason}': [
    'Noch nicht eingesammelt. Die Arbeit liegt sicher auf dem Server: {reason}',
    'Pas encore ramassé. Le travail est en sécurité sur le serveur : {reason}',
    'Aún sin recoger. El trabajo está a salvo en el servidor: {reason}',
    'Non ancora ritirato. Il lavoro è al sicuro sul server: {reason}',
  ],
  'The server may have more. An administrator finds it in {path}': [
    'Auf dem Server liegt vielleicht mehr. Die Administration findet es in {path}',
    'Le serveur en a peut-être plus. Un administrateur le trouvera dans {path}',
    'Puede haber más en el servidor. Un administrador lo encontrará en {path}',
    'Sul server potrebbe esserci altro. Un amministratore lo trova in {path}',
  ],
  'The last exam': ['Die letzte Prüfung', 'Le dernier examen', 'El último examen', 'L’ultima verifica'],

  // The server's messages.
  'this room has an exam': [
    'in diesem Raum läuft eine Prüfung',
    'un examen a lieu dans cette salle',
    'en esta aula hay un examen',
    'in quest’aula è in corso una verifica',
  ],
  'this room has no exam': [
    'in diesem Raum läuft keine Prüfung',
    'aucun examen n’a lieu dans cette salle',
    'en esta aula no hay ningún examen',
    'in quest’aula non c’è alcuna verifica',
  ],
  'end the exam first': [
    'beenden Sie zuerst die Prüfung',
    'terminez d’abord l’examen',
    'termine primero el examen',
    'termini prima la verifica',
  ],
  'the tasks are larger than 200 MB': [
    'die Aufgaben sind größer als 200 MB',
    'les sujets dépassent 200 Mo',
    'las tareas ocupan más de 200 MB',
    'le consegne superano i 200 MB',
  ],
} as const;

export const t = translator(texts);
