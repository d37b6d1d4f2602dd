// Moves particles on a line that attract each other. The arguments are the range of the force and the number of rounds.
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define PARTICLES 5000

static double position[PARTICLES], force[PARTICLES];

int main(int argc, char **argv) {
  if (argc != 3) return 2;
  double range = atof(argv[1]);
  int rounds = atoi(argv[2]);
  setlinebuf(stdout);
  for (int one = 0; one < PARTICLES; one++) position[one] = sqrt(one);
  for (int round = 1; round <= rounds; round++) {
#pragma omp parallel for
    for (int one = 0; one < PARTICLES; one++) {
      double sum = 0;
      for (int other = 0; other < PARTICLES; other++) {
        double distance = position[other] - position[one];
        sum += distance * exp(-fabs(distance) / range);
      }
      force[one] = sum;
    }
    for (int one = 0; one < PARTICLES; one++) position[one] += force[one] / PARTICLES;
    printf("round %d: the first is at %.10f\n", round, position[0]);
  }
}
