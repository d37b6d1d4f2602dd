#pragma once

int get(const char *url, const char *piece_list, const char *output);
