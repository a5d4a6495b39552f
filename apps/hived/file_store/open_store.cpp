#include <fstream>
#include <string>
#include <utility>

#include "apps/hived/file_store/file_store.hpp"
#include "apps/hived/outgoing/trust.hpp"
#include "base/file_tree.hpp"

namespace hive::apps {
namespace {

constexpr std::string_view s3_scheme = "s3://";

error bad_setting(const std::string& name, const std::string& why) {
  return {errc::invalid_argument, name + " " + why, name};
}

std::string without_last_slashes(std::string text) {
  while (text.ends_with('/')) text.pop_back();
  return text;
}

result<std::shared_ptr<piece_store>> open_bucket(const config::node_config& settings) {
  const auto& files = settings.files;
  const std::string path = without_last_slashes(files.store.substr(s3_scheme.size()));
  // Other characters would have to be escaped in the URL, and servers differ in how they sign those.
  constexpr const char* plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._/";
  if (!path_fault(path).empty() || path.find_first_not_of(plain) != std::string::npos)
    return bad_setting("files.store", "must be s3://BUCKET/PREFIX, with letters, digits, '-', '.' and '_' only");
  if (files.s3_endpoint.empty()) return bad_setting("files.s3_endpoint", "must be set for an s3:// store");
  std::ifstream keys{files.s3_keys_file};
  std::string line;
  keys >> line;
  const std::size_t colon = line.find(':');
  if (colon == 0 || colon == std::string::npos || colon + 1 == line.size())
    return bad_setting("files.s3_keys_file", "must name a readable file with one line, ACCESS_KEY:SECRET_KEY");
  auto trusted = outgoing::read_trusted_certificates(files.s3_ca_file, "files.s3_ca_file");
  if (!trusted) return trusted.failure();
  const std::string bucket = path.substr(0, path.find('/'));
  return make_s3_store({without_last_slashes(files.s3_endpoint) + "/" + bucket, (path + "/").substr(bucket.size() + 1),
                        files.s3_region, line.substr(0, colon), line.substr(colon + 1), *std::move(trusted)});
}

}  // namespace

result<std::shared_ptr<piece_store>> open_file_store(const config::node_config& settings) {
  const std::string& store = settings.files.store;
  if (store.starts_with(s3_scheme)) return open_bucket(settings);
  if (store.find("://") != std::string::npos)
    return bad_setting("files.store", "must be a folder or s3://BUCKET/PREFIX");
  const std::filesystem::path data_dir = settings.node.data_dir;
  if (!store.empty()) return make_folder_store(store, /*is_shared=*/true, data_dir);
  if (settings.cluster.is_on()) return std::shared_ptr<piece_store>{};
  return make_folder_store(data_dir / "files", /*is_shared=*/false, data_dir);
}

}  // namespace hive::apps
