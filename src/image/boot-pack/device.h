#pragma once

int attach_device(const char *url, const char *piece_list);
int keep_device(const char *url, int index, const char *descriptors);
