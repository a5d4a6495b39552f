#include <chrono>

#include <caf/make_message.hpp>

#include "client/network/link.hpp"

namespace hive {

bool link::is_of_first_release(const link_session& greeted) {
  // Release 1.0.0 calls itself 0.1.0 too, but only its status has the node's time.
  if (greeted.hello.version() != "0.1.0") return false;
  const auto status = ask(greeted.node, caf::make_message(v1::StatusRequest{}), std::chrono::seconds{2});
  return status && status->match_elements<v1::StatusResponse>() &&
         status->get_as<v1::StatusResponse>(0).now_unix_ms() == 0;
}

}  // namespace hive
