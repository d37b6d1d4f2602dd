#pragma once
#include <stdbool.h>

void start_stream(void);
void serve_reads(int fd);
bool is_serving_reads(void);
int stream_to_stdin(const char *url, const char *piece_list);
