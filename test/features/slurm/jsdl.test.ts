// Tests conversion of JSDL job descriptions to sbatch arguments, and line numbers in errors.
import { execFileSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { sbatchArguments } from '../../../src/features/slurm/jsdl.ts';

function job(application: string, resources = ''): string {
  return `<?xml version="1.0" encoding="UTF-8"?>
<jsdl:JobDefinition xmlns:jsdl="http://schemas.ggf.org/jsdl/2005/11/jsdl"><jsdl:JobDescription>
<jsdl:Application><posix:POSIXApplication>${application}</posix:POSIXApplication></jsdl:Application>
<!-- what it <needs> --><jsdl:Resources>${resources}</jsdl:Resources>
</jsdl:JobDescription></jsdl:JobDefinition>`;
}

const program = '<Executable>/bin/true</Executable>';

describe('a job description', () => {
  it.each([
    ['<TotalCPUCount><Exact>4.0</Exact></TotalCPUCount>', ['--ntasks=4']],
    [
      '<TotalResourceCount><Range><LowerBound exclusiveBound="true">2</LowerBound><UpperBound>8</UpperBound></Range></TotalResourceCount>',
      ['--nodes=3'],
    ],
    [
      '<IndividualPhysicalMemory><LowerBoundedRange>2.5E9</LowerBoundedRange></IndividualPhysicalMemory>',
      ['--mem=2385M'],
    ],
    [
      '<CandidateHosts><HostName>n1</HostName><HostName>n2</HostName></CandidateHosts>',
      ['--nodelist=n1,n2', '--nodes=1'],
    ],
    ['<ExclusiveExecution>true</ExclusiveExecution>', ['--exclusive']],
    [
      '<ExclusiveExecution>false</ExclusiveExecution><CPUArchitecture><CPUArchitectureName>x86_64</CPUArchitectureName></CPUArchitecture>',
      [],
    ],
  ])('with %s requests %j', (resources, options) => {
    expect(sbatchArguments(job(program, resources), 'job.xml')).toEqual([...options, '--wrap=exec /bin/true']);
  });

  it('preserves arguments, variables and file names verbatim', () => {
    const texts = `<Executable>sh</Executable><Argument>-c</Argument><Argument><![CDATA[printf '%s|' "$A" "$@"]]></Argument><Argument/>
      <Argument>$(id) &amp; it&apos;s &#x3c;&#228;</Argument><Argument> * </Argument><Environment name="A">a;b</Environment><Output>100%j</Output>`;
    const [output, wrap = ''] = sbatchArguments(job(texts), 'job.xml');
    expect(output).toBe('--output=100%%j');
    expect(execFileSync('sh', ['-c', wrap.replace('--wrap=', '')], { encoding: 'utf8' })).toBe(
      "a;b|$(id) & it's <ä| * |",
    );
  });

  it.each([
    [job(''), 'job.xml:2: <JobDefinition> needs one <Executable>'],
    [
      job(`${program}\n<UserName>root</UserName>`),
      'job.xml:4: <UserName> is not supported in <POSIXApplication>, which may have: Executable,',
    ],
    [job(`${program}<constructor/>`), '<constructor> is not supported'],
    [job(`${program}${program}`), '<Executable> occurs twice'],
    [job(`${program}<WallTimeLimit>soon</WallTimeLimit>`), '<WallTimeLimit> has "soon": expected a number above 0'],
    [job(`${program}<Environment name="A;B">1</Environment>`), '<Environment> needs name="NAME"'],
    [job(`${program}<Output filesystemName="HOME">x</Output>`), '<Output> names a file system'],
    [
      job(program, '<TotalCPUCount><UpperBoundedRange>4</UpperBoundedRange></TotalCPUCount>'),
      'job.xml:4: <TotalCPUCount> needs <Exact>',
    ],
    [
      job(program, '<TotalCPUCount><LowerBoundedRange exclusiveBound="true">x</LowerBoundedRange></TotalCPUCount>'),
      'expected a number',
    ],
    [job('<Executable>a & b</Executable>'), 'job.xml:3: Unterminated reference'],
    [job('<Environment name="KEY">top&secret;</Environment>'), /^job\.xml:3: Named entity isn't defined$/],
    [job('<Executable>'), /^job\.xml:3: Missing end tag for element Executable$/],
    [job('<Executable>\ufffd</Executable>'), 'job.xml:3: this is not UTF-8 text'],
    ['<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>', "job.xml:1: Named entity isn't defined"],
    ['<a>'.repeat(100_000), 'nested too deeply'],
    ['<html/>', '<html> is not a job description'],
    ['', 'job.xml:1: Root element is missing'],
  ])('is rejected with the expected error, case %#', (text, error) => {
    expect(() => sbatchArguments(text, 'job.xml')).toThrow(error);
  });
});
