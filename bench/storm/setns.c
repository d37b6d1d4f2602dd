// A Node.js addon for setns(2) and unshare(2), so that one process can open sockets in many network namespaces.
#define _GNU_SOURCE
#include <errno.h>
#include <sched.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

// Node-API is a stable ABI. It is declared here because Debian ships its headers apart from Node.js.
typedef void *napi_env, *napi_value, *napi_callback_info;
typedef napi_value (*napi_callback)(napi_env, napi_callback_info);
int napi_create_function(napi_env, const char *name, size_t length, napi_callback, void *data, napi_value *result);
int napi_get_cb_info(napi_env, napi_callback_info, size_t *argc, napi_value *argv, napi_value *self, void **data);
int napi_get_value_int32(napi_env, napi_value, int32_t *result);
int napi_set_named_property(napi_env, napi_value object, const char *name, napi_value);
int napi_throw_error(napi_env, const char *code, const char *message);

// Moves the calling thread into the network namespace of a descriptor.
static napi_value enter(napi_env env, napi_callback_info info) {
  size_t argc = 1;
  napi_value argument;
  int32_t fd = -1;
  napi_get_cb_info(env, info, &argc, &argument, NULL, NULL);
  napi_get_value_int32(env, argument, &fd);
  if (setns(fd, CLONE_NEWNET) != 0) napi_throw_error(env, "setns", strerror(errno));
  return NULL;
}

// Moves the calling thread into a new network namespace.
static napi_value enter_new(napi_env env, napi_callback_info info) {
  (void)info;
  if (unshare(CLONE_NEWNET) != 0) napi_throw_error(env, "unshare", strerror(errno));
  return NULL;
}

static void export_function(napi_env env, napi_value exports, const char *name, napi_callback callback) {
  napi_value function;
  napi_create_function(env, name, strlen(name), callback, NULL, &function);
  napi_set_named_property(env, exports, name, function);
}

napi_value napi_register_module_v1(napi_env env, napi_value exports) {
  export_function(env, exports, "enter", enter);
  export_function(env, exports, "enterNew", enter_new);
  return exports;
}
