// Moves particles on a line that attract each other. The argument is the range of the force.
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define PARTICLES 5000

static double position[PARTICLES], force[PARTICLES];

int main(int argc, char **argv) {
  double range = argc > 1 ? atof(argv[1]) : 1;
  setlinebuf(stdout);
  for (int one = 0; one < PARTICLES; one++) position[one] = sqrt(one);
  for (int round = 1; round <= 25; round++) {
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
