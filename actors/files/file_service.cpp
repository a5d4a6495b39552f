#include "actors/files/file_service.hpp"

namespace hive {

file_service::file_service(caf::actor_system&, service_context_ptr, ledger_actor) {}
file_service::~file_service() = default;
void file_service::take(caf::local_actor&, google::protobuf::Message&) { engine_.reset(); }

}  // namespace hive
