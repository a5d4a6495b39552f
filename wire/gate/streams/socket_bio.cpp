#include "wire/gate/streams/socket_bio.hpp"

#include <cerrno>
#include <cstddef>
#include <cstdint>

#include <sys/socket.h>

#include <openssl/bio.h>

namespace hive::gate {
namespace {

int socket_of(BIO* bio) { return static_cast<int>(reinterpret_cast<std::intptr_t>(BIO_get_data(bio))); }

int send_without_signal(BIO* bio, const char* data, int size) {
  errno = 0;
  const int count = static_cast<int>(::send(socket_of(bio), data, static_cast<std::size_t>(size), MSG_NOSIGNAL));
  BIO_clear_retry_flags(bio);
  if (count <= 0 && BIO_sock_should_retry(count) != 0) BIO_set_retry_write(bio);
  return count;
}

int receive_from_socket(BIO* bio, char* data, int size) {
  errno = 0;
  const int count = static_cast<int>(::recv(socket_of(bio), data, static_cast<std::size_t>(size), 0));
  BIO_clear_retry_flags(bio);
  if (count < 0 && BIO_sock_should_retry(count) != 0) BIO_set_retry_read(bio);
  if (count == 0) BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
  return count;
}

/// TLS flushes after each flight of the handshake, and asks for the end of the stream after a read of nothing.
long control_socket(BIO* bio, int command, long /*number*/, void* /*pointer*/) {
  if (command == BIO_CTRL_EOF) return BIO_test_flags(bio, BIO_FLAGS_IN_EOF) != 0 ? 1 : 0;
  return command == BIO_CTRL_FLUSH ? 1 : 0;
}

const BIO_METHOD* socket_method() {
  // One for the life of the process, like OpenSSL's own.
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* const made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket without SIGPIPE");
    if (made == nullptr) return made;
    BIO_meth_set_write(made, send_without_signal);
    BIO_meth_set_read(made, receive_from_socket);
    BIO_meth_set_ctrl(made, control_socket);
    return made;
  }();
  return method;
}

}  // namespace

bio_st* make_socket_bio(int socket) {
  const BIO_METHOD* const method = socket_method();
  BIO* const made = method == nullptr ? nullptr : BIO_new(method);
  if (made == nullptr) return made;
  BIO_set_data(made, reinterpret_cast<void*>(std::intptr_t{socket}));  // NOLINT(performance-no-int-to-ptr)
  BIO_set_init(made, 1);
  return made;
}

}  // namespace hive::gate
